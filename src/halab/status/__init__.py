"""The health of a cloud: `poll` collects answers, `assess` turns them into the `model`, `command` serves callers."""

from halab.status.answers import NodeAnswer
from halab.status.assess import report
from halab.status.model import FenceLine, Health, Member, NodeLine, Reason, Report, ServiceLine, Trouble, VipLine

__all__ = [
    "FenceLine",
    "Health",
    "Member",
    "NodeAnswer",
    "NodeLine",
    "Reason",
    "Report",
    "ServiceLine",
    "Trouble",
    "VipLine",
    "report",
]
