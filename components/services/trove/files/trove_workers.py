"""Trove's task manager and conductor in one process: two would cost twice the memory."""

# Trove is on the guests only.
# mypy: disable-error-code="import-not-found,untyped-decorator"

from typing import Any

from oslo_service import service
from trove.cmd.common import with_initialize


@with_initialize
def main(conf: Any) -> None:
    # They read the configuration when they are loaded.
    from trove.common import notification
    from trove.common.rpc.conductor_host_serializer import ConductorHostSerializer
    from trove.common.rpc.service import RpcService
    from trove.conductor.api import API as CONDUCTOR
    from trove.instance.models import persist_instance_fault
    from trove.taskmanager.api import API as TASK_MANAGER

    notification.DBaaSAPINotification.register_notify_callback(persist_instance_fault)
    manager = RpcService(
        key=conf.taskmanager_rpc_encr_key,
        manager=conf.taskmanager_manager,
        topic=conf.taskmanager_queue,
        rpc_api_version=TASK_MANAGER.API_LATEST_VERSION,
    )
    conductor = RpcService(
        key=None,
        manager=conf.conductor_manager,
        topic=conf.conductor_queue,
        rpc_api_version=CONDUCTOR.API_LATEST_VERSION,
        secure_serializer=ConductorHostSerializer,
    )
    launcher = service.launch(conf, manager, restart_method="mutate")
    launcher.launch_service(conductor)
    launcher.wait()


main()
