"""halab schema"""

from __future__ import annotations

from halab.cli import options
from halab.components.variant.schema import FILE, MODELINE, text

HELP = options.prose(
    f"""Print the JSON Schema of a stack file, with which an editor completes keys and marks bad values.

./halab new stores it as stacks/{FILE}. Rules between keys, such as quorums, are checked only by halab itself."""
)

EPILOG = f"""To use it for another file, or to renew it after an upgrade:

./halab schema > stacks/{FILE}

Editors find it by this line in the stack file:

{MODELINE}"""


def schema() -> None:
    print(text(), end="")
