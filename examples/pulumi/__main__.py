"""Two clouds of one node each, and a keystone project in the first."""

import pulumi
from pulumi_command import local

from halab.pulumi import Cloud, CloudArgs

SMALL: CloudArgs = {
    "variant": "collapsed",
    "trial": True,
    "roles": {
        "controller": {
            "count": 1,
            "memory": 1536,
            "services": ["galera", "rabbitmq", "memcached", "haproxy", "keystone"],
        },
        "compute": None,
        "storage": None,
        "gateway": None,
    },
}

east, west = Cloud("east", SMALL), Cloud("west", SMALL)

project = local.Command(
    "project",
    create=east.command("openstack project create demo --format value --column id"),
    delete=east.command("openstack project delete demo"),
)

pulumi.export("project_id", project.stdout)
pulumi.export("auth_urls", {cloud.name: cloud.auth_url for cloud in (east, west)})
pulumi.export("clouds.yaml", east.clouds_yaml)
