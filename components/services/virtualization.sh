# shellcheck shell=bash
# KVM or emulation for a compute's instances. CONFIG (a file of nova-compute), CODE_CACHE (MiB).

GUEST=/usr/share/halab/guest
# `halab status` shows this file's line.
REASON=/var/lib/halab/no-kvm

# A /dev/kvm that is there may still run nothing: the tiny guest has to say its boot id under it.
guest_boots() {
    # The guest runs on after it has spoken: how it ends says nothing.
    local console qemu status=0
    exec {console}< <(exec timeout 90 qemu-system-x86_64 -accel kvm -cpu host -m 128 -nodefaults -display none \
        -serial stdio -no-reboot -kernel "$GUEST/vmlinux" -initrd "$GUEST/initrd" -append 'console=ttyS0 quiet')
    qemu=$!
    grep -a -q 'boot id' <&"$console" || status=$?
    kill "$qemu" || :
    return "$status"
}

# Prints nothing if KVM works.
why_not_kvm() {
    if in_container; then
        # A container gets the device only from a host on which a guest has booted under it.
        [ -c /dev/kvm ] || echo "the host has no KVM that works"
    elif [ -c /dev/kvm ]; then
        grep -qs '^virt_type = kvm' "$CONFIG" || guest_boots || echo "a test guest did not boot on nested KVM"
    elif [ -e /etc/halab/emulated ]; then
        echo "the nodes are emulated themselves"
    else
        echo "the host offers no nested KVM; see its /sys/module/kvm_*/parameters/nested"
    fi
}

configure() {
    local reason
    in_container || converge_unit halab-kvm.service
    reason=$(why_not_kvm)
    echo "$reason" >$REASON
    if [ -z "$reason" ]; then
        put_file "$CONFIG" root nova 0640 $'[libvirt]\nvirt_type = kvm\ncpu_mode = host-passthrough\n'
        say "virtualization: instances run on KVM"
    else
        put_file "$CONFIG" root nova 0640 $'[libvirt]\nvirt_type = qemu\ncpu_mode = none\ntb_cache_size = '"$CODE_CACHE"$'\n'
        note "instances are emulated: $reason"
    fi
}
