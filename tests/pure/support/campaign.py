"""Results as a campaign of `compare --run` stores them."""

from __future__ import annotations

from halab.compare.comparison import compare
from halab.compare.figures import Figures
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault.result import Result
from tests.pure.support.comparison import ROOT

COLLAPSED = derive(load(ROOT, "collapsed"))


def measured(*results: Result) -> Figures:
    return Figures(faults=compare({"collapsed": COLLAPSED}, results, {"collapsed": 1}, {}, Figures()).faults)
