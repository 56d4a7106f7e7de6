from halab import Cloud
from halab.fault import Fault, NamedFault, faults, targets


def hang_glance(cloud: Cloud) -> Fault:
    """It accepts connections, and answers none."""
    return faults.Hang(targets.bystander(cloud, "glance"), unit="glance-api")


FAULTS = [NamedFault("glance-hang", "SIGSTOP to one glance for 45 s", hang_glance, goals={"listing": 10})]
