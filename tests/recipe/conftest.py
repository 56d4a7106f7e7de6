"""The fixtures that several recipe tests share."""

from tests.pure.support.own_files import own_cache
from tests.recipe.support.rebuild import amqp_port, silent_port, witness

#: Fixtures that are defined beside their helpers.
__all__ = ["amqp_port", "own_cache", "silent_port", "witness"]
