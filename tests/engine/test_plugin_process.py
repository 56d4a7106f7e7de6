"""A provider as the process that the Pulumi CLI starts and ends."""

import signal
import subprocess
import sys

from halab import children


def test_a_plugin_ends_at_an_interrupt_also_in_a_shell_s_background_job() -> None:
    plugin = [sys.executable, "-m", "tests.engine.cli.provider", "command", "unix:/nonexistent"]
    command = ["sh", "-c", 'trap "" INT; exec "$@"', "sh", *plugin]
    with subprocess.Popen(command, env=children.environment(**children.modules()), stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            assert int(process.stdout.readline()) > 0
            process.send_signal(signal.SIGINT)
            assert process.wait(30) == 0
        finally:
            process.kill()
