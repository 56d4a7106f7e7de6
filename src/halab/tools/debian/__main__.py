"""For ./halab on a host whose Python is too old: sets up Debian's in the cache, and prints the path of its program.

The argument is the cache's folder.
"""

import sys
from pathlib import Path

from . import SetupError, python


def _say(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


if __name__ == "__main__":
    try:
        print(python.ensure(Path(sys.argv[1]), _say))
    except (SetupError, OSError) as error:
        _say(f"halab: {error}")
        sys.exit(2)
    except KeyboardInterrupt:
        _say("halab: interrupted; the same command goes on")
        sys.exit(130)
