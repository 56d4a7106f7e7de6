"""In a checkout, `halab.components` is the top-level folder components/.

The linters need a link to it beside this file. git must not track that link, because `pulumi new` cannot copy it.
"""

from pathlib import Path

__path__ = [str(Path(__file__).resolve().parents[2] / "components")]
