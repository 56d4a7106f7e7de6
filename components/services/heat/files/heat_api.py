"""heat-api, and below /cfn heat-api-cfn, as one application for uwsgi: two processes would cost twice the memory.

Instances sign what they ask of heat-api-cfn, and keystone checks it, since OSSA-2025-002 for services alone. Debian's
heat does not say who asks; here it does.
"""

# Heat is on the guests only.
# mypy: disable-error-code="import-not-found"

from functools import partial
from types import SimpleNamespace

from heat.api.aws import ec2token
from heat.api.openstack.wsgi import init_application
from heat.common import config
from keystoneauth1 import loading
from keystoneauth1.session import Session
from oslo_config import cfg
from paste.urlmap import URLMap

application = URLMap()
application["/"] = init_application()
application["/cfn"] = config.load_paste_app("heat-api-cfn")
account = loading.load_auth_from_conf_options(cfg.CONF, "keystone_authtoken")
service = Session(account, verify=cfg.CONF.ec2authtoken.ca_file)
ec2token.requests = SimpleNamespace(post=partial(service.post, raise_exc=False))
