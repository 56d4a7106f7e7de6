# shellcheck shell=bash
# This node's boot, as lines of `key value`. EARLIER: the id of the boot that was seen before the fault, or nothing.
set -u
boot=$(tr -d - </proc/sys/kernel/random/boot_id)
echo "boot $boot"
echo "clock $(date +%s)"
if [[ $(systemctl is-system-running) == stopping ]] || grep -qsE '^MODE=(reboot|poweroff|halt|kexec)' /run/systemd/shutdown/scheduled; then
    echo 'stopping yes'
fi
# Older images keep no journal over a boot. systemd reaches shutdown.target when it has stopped every service.
if [[ $EARLIER && $EARLIER != "$boot" ]] && compgen -G '/var/log/journal/*/*.journal' >/dev/null &&
    [[ -z $(journalctl --quiet --lines=1 "_BOOT_ID=$EARLIER" _PID=1 UNIT=shutdown.target) ]]; then
    echo 'cut yes'
fi
if [[ $EARLIER ]] && systemctl is-active --quiet pacemaker; then
    timeout 20 stonith_admin --history '*' --verbose --output-as=xml | grep -o '<fence_event .*' | sed 's/^/fencing /'
fi
exit 0
