"""The Mann-Whitney test by permutation, which assumes no distribution and allows ties. Pure."""

from __future__ import annotations

import math
import random
from collections.abc import Iterable, Sequence
from itertools import combinations

#: With more possible assignments of the runs than this, so many are sampled.
_MOST = 5000


def p_value(first: Sequence[float], second: Sequence[float]) -> float:
    """How often chance alone would separate two samples this far, in either direction."""
    values, size = [*first, *second], len(first)
    # Ranks around zero, doubled so that those of ties are whole numbers too.
    ranks = [sum((value > other) - (value < other) for other in values) for value in values]
    observed, count = abs(sum(ranks[:size])), math.comb(len(ranks), size)
    choices: Iterable[Sequence[int]] = combinations(ranks, size)
    if count > _MOST:
        chance, count = random.Random(0), _MOST
        choices = [ranks[:size], *(chance.sample(ranks, size) for _ in range(count - 1))]
    return sum(abs(sum(choice)) >= observed for choice in choices) / count


def least_p_value(first: int, second: int) -> float:
    """The p-value of samples of these sizes that have no ties and do not overlap."""
    return 2 / math.comb(first + second, first)
