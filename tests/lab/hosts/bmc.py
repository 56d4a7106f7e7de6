"""`python3 bmc.py ADDRESS PASSWORD_FILE`: a BMC for the user admin, under Debian's Python.

It writes each request to stdout, and reads the power state that follows from stdin.
"""

import sys
from pathlib import Path

from pyghmi.ipmi.bmc import Bmc


def request(word: str) -> str:
    print(word, flush=True)
    return input()


class Simulated(Bmc):
    def get_power_state(self) -> str:
        return request("status")

    def power_off(self) -> None:
        request("off")

    def power_on(self) -> None:
        request("on")


if __name__ == "__main__":
    simulated = Simulated({"admin": Path(sys.argv[2]).read_text().strip()}, address=f"::ffff:{sys.argv[1]}")
    print("ready", flush=True)
    simulated.listen()
