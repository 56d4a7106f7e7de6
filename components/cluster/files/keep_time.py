"""Keeps a VM's time of day with the host's. `keep_time.py HOST` does so for good, `keep_time.py HOST once` sets it now.

A node has no time server, and its clock stands still in a pause. The host's kernel tells its time of day in reply to an
ICMP timestamp request (RFC 792). The hardware clock tells the date: it goes on in a pause, but counts whole seconds and
lags the host by up to one more. Where the host does not reply, the hardware clock alone is followed.
"""

from __future__ import annotations

import os
import socket
import struct
import sys
import time

HARDWARE_CLOCK = "/sys/class/rtc/rtc0/since_epoch"
#: The fault clock-jump leaves a file whose name begins like this.
HOLD_FOLDER, HOLD_PREFIX = "/run", "halab-time-held."
#: Seconds: the error that is left alone, the time between two comparisons, and the wait for a reply.
TOLERANCE, INTERVAL, PATIENCE = 0.1, 2.0, 0.5
#: `once` asks this often for a reply that took at most TOLERANCE. A busy guest reads most replies late.
ATTEMPTS = 10
DAY = 86_400
REQUEST, REPLY = 13, 14
#: Type, code, checksum, identifier, sequence number, and three times in milliseconds since midnight UTC.
MESSAGE = struct.Struct("!BBHHHIII")


class Reading:
    """What the time of day was at a moment of the monotonic clock, give or take `uncertainty` seconds."""

    def __init__(self, time_of_day: float, moment: float, uncertainty: float) -> None:
        self._difference = time_of_day - moment
        self.uncertainty = uncertainty

    def now(self) -> float:
        return time.monotonic() + self._difference

    def error(self) -> float:
        """By how many seconds this node's clock is ahead."""
        return time.time() - self.now()


def hardware_time() -> int:
    with open(HARDWARE_CLOCK) as clock:
        return int(clock.read())


def request(identifier: int, sequence: int) -> bytes:
    total = (REQUEST << 8) + identifier + sequence
    while total > 0xFFFF:
        total = (total & 0xFFFF) + (total >> 16)
    return MESSAGE.pack(REQUEST, 0, total ^ 0xFFFF, identifier, sequence, 0, 0, 0)


def with_date(since_midnight: float, roughly: float) -> float:
    """Of all moments with that time of day, the one that is nearest to `roughly`."""
    return since_midnight + DAY * round((roughly - since_midnight) / DAY)


def ask(host: str, roughly: float) -> Reading | None:
    """None if the host does not reply."""
    identity = struct.unpack("!HH", os.urandom(4))
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as link:
            link.connect((host, 0))
            asked = time.monotonic()
            link.send(request(*identity))
            while (left := asked + PATIENCE - time.monotonic()) > 0:
                link.settimeout(left)
                packet = link.recv(256)
                answered = time.monotonic()
                body = packet[(packet[0] & 0x0F) * 4 :].ljust(MESSAGE.size)
                kind, _, _, identifier, sequence, _, received, _ = MESSAGE.unpack_from(body)
                if kind == REPLY and (identifier, sequence) == identity:
                    return Reading(with_date(received / 1000, roughly), (asked + answered) / 2, (answered - asked) / 2)
    except OSError:
        return None
    return None


def set_clock(reading: Reading) -> None:
    time.clock_settime(time.CLOCK_REALTIME, reading.now())


def is_held() -> bool:
    return any(name.startswith(HOLD_PREFIX) for name in os.listdir(HOLD_FOLDER))


def compare(host: str, lag: float) -> float:
    """Correct the clock if it is certainly wrong. `lag`, which is returned as last seen, is the hardware clock's."""
    before = time.monotonic()
    hardware = hardware_time()
    read_for = time.monotonic() - before
    reading = ask(host, hardware)
    if reading is None:
        reading = Reading(hardware + lag, before, 1 + read_for)
    elif reading.uncertainty < TOLERANCE:
        lag = reading.now() - (time.monotonic() - before) - hardware
    error = reading.error()
    if abs(error) > TOLERANCE + reading.uncertainty and not is_held():
        set_clock(reading)
        print(f"the clock was off by {error * 1000:.0f} ms", flush=True)
    return lag


def keep(host: str) -> None:
    lag = 1.0
    while True:
        lag = compare(host, lag)
        time.sleep(INTERVAL)


def set_once(host: str) -> bool:
    """Returns whether the host has replied."""
    hardware = hardware_time()
    readings = []
    for attempt in range(ATTEMPTS):
        if reading := ask(host, hardware):
            readings.append(reading)
            if reading.uncertainty < TOLERANCE / 2:
                break
        elif not readings and attempt == ATTEMPTS // 2:
            return False
    set_clock(min(readings, key=lambda reading: reading.uncertainty))
    return True


if __name__ == "__main__":
    if sys.argv[2:] == ["once"]:
        sys.exit(0 if set_once(sys.argv[1]) else 1)
    keep(sys.argv[1])
