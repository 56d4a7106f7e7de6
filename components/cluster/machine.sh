# shellcheck shell=bash
# A node as such: booted and configured by cloud-init; holding its secrets.

# A client that awaits an answer from a VIP whose holder has died sends nothing, so nobody tells it. The kernel's first
# probe does, by default after two hours.
keepalive() {
    local file=/etc/sysctl.d/60-halab-keepalive.conf
    put_file $file root root 0644 $'net.ipv4.tcp_keepalive_time = 5\nnet.ipv4.tcp_keepalive_intvl = 5\nnet.ipv4.tcp_keepalive_probes = 60\n'
    sysctl -q -p $file
}

# Only an emulated VM gets halab's changes to the behaviour of its software (docs/stock.md).
mark_emulation() {
    if ! in_container && [ "$(systemd-detect-virt)" = qemu ]; then
        mkdir -p /etc/halab
        : >/etc/halab/emulated
    fi
}

# A container has no power button, and its clock is the host's.
hardware() {
    if in_container; then return; fi
    # systemd reads a new unit by itself.
    if has_started halab-time.service; then reload_units; fi
    converge_unit halab-power-button.service /etc/systemd/system/halab-power-button.service
    converge_unit halab-time.service /etc/systemd/system/halab-time.service /usr/local/lib/halab/keep-time.py
}

ready() {
    local result=/run/cloud-init/result.json
    retry_until 600 "cloud-init's result" test -e "$result"
    if ! tr -d ' \n' <"$result" | grep -q '"errors":\[\]'; then
        fail "cloud-init met errors: $(tr -d '\n' <"$result"); see /var/log/cloud-init.log"
    fi
    keepalive
    mark_emulation
    hardware
    say "machine: up for $(($(ps -o etimes= -p 1))) s"
}

secrets() {
    say "machine: $(wc -l <"$SECRETS") secrets"
}
