"""The clients that come with halab. Subclass `Workload` for your own."""

from halab.fault.workloads.api import ApiListings, ApiRequests, Keystone, Listings, Logins, ServiceClient, Tokens
from halab.fault.workloads.canary import Canary, CanaryHosts, CanaryRequests, CanaryWrites, canary
from halab.fault.workloads.messages import Messages
from halab.fault.workloads.peer import PeerPings
from halab.fault.workloads.ping import Pings
from halab.fault.workloads.projects import ProjectUpdates
from halab.fault.workloads.resources import Ports, Servers, Volumes
from halab.fault.workloads.rpc import RpcCalls
from halab.fault.workloads.sql import SqlCounter, SqlInserts, SqlReads

__all__ = [
    "ApiListings",
    "ApiRequests",
    "Canary",
    "CanaryHosts",
    "CanaryRequests",
    "CanaryWrites",
    "Keystone",
    "Listings",
    "Logins",
    "Messages",
    "PeerPings",
    "Pings",
    "Ports",
    "ProjectUpdates",
    "RpcCalls",
    "Servers",
    "ServiceClient",
    "SqlCounter",
    "SqlInserts",
    "SqlReads",
    "Tokens",
    "Volumes",
    "canary",
]
