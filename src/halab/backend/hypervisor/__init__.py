"""The embedded hypervisor: halab's own libvirtd, virtlogd and fence_virtd for each stack, apart from the host's."""

from halab.backend.hypervisor.fence import Fence, FenceConfig, FenceGroup
from halab.backend.hypervisor.hypervisor import Hypervisor
from halab.backend.hypervisor.paths import INSIDE_POOL, HypervisorError, Paths

__all__ = ["INSIDE_POOL", "Fence", "FenceConfig", "FenceGroup", "Hypervisor", "HypervisorError", "Paths"]
