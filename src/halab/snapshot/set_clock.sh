# shellcheck shell=bash
# Gives a VM the host's time. PROGRAM: the text of keep_time.py. HOST: its address. NOW: its time when this was sent.
set -eu
set_clock() { python3 -IS -c "$PROGRAM" "$HOST" once || date --utc --set "@$NOW" >/dev/null; }

# Up to halab 0.4.0 the unit goes by this note of the hardware clock's lag. Without it, it measures the lag again.
lag=/run/halab-clock-offset
if [[ -e $lag ]] && systemctl is-active --quiet halab-time.service; then
    systemctl stop halab-time.service
    rm "$lag"
    set_clock
    systemctl start halab-time.service
else
    set_clock
fi
