"""A cloud as a component of any Pulumi program."""

from halab import program, project
from halab.components.arguments import CloudArgs, RoleArgs
from halab.components.cloud import CloudBase

__all__ = ["Cloud", "CloudArgs", "RoleArgs"]


class Cloud(CloudBase):
    """An OpenStack cloud on this host: `Cloud("east", {"variant": "collapsed"})`. Its outputs wait until it works."""

    _project, _refusals = project.ROOT, program.REFUSALS
    _prepare = staticmethod(program.prepare)
    _default_cloud = staticmethod(program.default_cloud)
