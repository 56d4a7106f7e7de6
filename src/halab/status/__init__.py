"""The health of a cloud: `poll` collects answers, `assess` turns them into the `model`, `command` serves callers."""

from halab.status.answers import NodeAnswer
from halab.status.assess import report
from halab.status.model import Health, Member, NodeLine, Reason, Report, ServiceLine, Trouble

__all__ = ["Health", "Member", "NodeAnswer", "NodeLine", "Reason", "Report", "ServiceLine", "Trouble", "report"]
