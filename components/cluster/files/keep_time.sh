#!/bin/bash
# Keeps a VM's time of day with its hardware clock, which follows the host's even while the VM is paused. A node has no
# time server, and its own clock stands still in a pause. All times are microseconds.
set -euo pipefail
readonly HARDWARE=/sys/class/rtc/rtc0/since_epoch OFFSET=/run/halab-clock-offset
readonly SECOND=1000000 TOLERANCE=250000
exec {never}<> <(:)

pause() { read -rt "$1" -u "$never" || :; }

# Sets `hardware`, which counts whole seconds, and this system's time `before` and `after` reading it.
sample() {
    before=${EPOCHREALTIME/[.,]/}
    read -r hardware <$HARDWARE
    after=${EPOCHREALTIME/[.,]/}
    hardware=$((hardware * SECOND))
}

# Sets `ahead`: by how much this system's time leads the hardware clock, seen at the moment in which that ticks.
measure() {
    local previous since
    sample
    while previous=$hardware since=$before; do
        pause 0.02
        sample
        if ((hardware - previous == SECOND && after > since && after - since < TOLERANCE)); then break; fi
    done
    ahead=$(((since + after) / 2 - hardware))
}

held_by_a_fault() { compgen -G '/run/halab-time-held.*' >/dev/null; }

correct() {
    local error now
    if held_by_a_fault; then return; fi
    measure
    error=$((ahead - offset))
    if ((${error#-} <= TOLERANCE)) || held_by_a_fault; then return; fi
    now=$((${EPOCHREALTIME/[.,]/} - error))
    date --set "@${now:0:-6}.${now: -6}" >/dev/null
    echo "the clock was off by $((error / 1000)) ms"
}

# The hardware clock began at a whole second, so it lags by a fraction. KVM tells a guest the exact time at its boot.
if [ ! -s $OFFSET ]; then
    measure
    echo $((ahead >= 0 && ahead <= SECOND ? ahead : SECOND / 2)) >$OFFSET
fi
offset=$(<$OFFSET)
while :; do
    sample
    earliest=$((hardware + offset - TOLERANCE)) latest=$((hardware + offset + SECOND + TOLERANCE))
    if ((after < earliest || before > latest)); then correct; fi
    pause 1.7 # No whole number, so that the samples fall on every part of a second.
done
