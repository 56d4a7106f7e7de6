"""In a checkout, `halab.components` is the top-level folder components/, with the search path that it gives itself.

The linters need a link to it beside this file. git must not track that link, because `pulumi new` cannot copy it.
"""

from pathlib import Path

_FOLDER = Path(__file__).resolve().parents[2] / "components"
__path__ = [str(_FOLDER), str(_FOLDER / "released")]
