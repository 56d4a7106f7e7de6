# shellcheck shell=bash
# What `halab status --drift` asks of a node, in sections that begin with "== name". No file's content leaves the node.
# STEPS (the node's), UNITS (those that Pacemaker starts here), MEMBER.
set -u
shopt -s nullglob
PLACED=/var/lib/halab/placed-1
ETC=/etc/systemd RUN=/run/systemd
section() { printf '== %s\n' "$1"; }

declare -A files=() units=()
for unit in $UNITS; do units[$unit]=; done
section record
for step in $STEPS; do
    [ -e "$PLACED/steps/$step" ] || continue
    while read -r what name rest; do
        printf '%s %s %s\n' "$what" "$name" "$rest"
        case $what in
            file) files[$name]=$PLACED/files/${name//\//%} ;;
            unit | reader) [[ $name == *.* ]] || name+=.service && units[$name]= ;;
        esac
        if [[ $name == "$ETC"/system/* ]]; then
            name=${name#"$ETC"/system/}
            units[${name%.d/*}]=
        fi
    done <"$PLACED/steps/$step"
done

if ((${#files[@]})); then
    section permissions
    stat -L -c '%n %U %G %04a' "${!files[@]}" 2>/dev/null
    section changed
    regular=()
    for path in "${!files[@]}"; do [ ! -f "$path" ] || regular+=("$path"); done
    declare -A sums=()
    while read -r sum path; do sums[$path]=$sum; done < <(sha256sum "${regular[@]}" "${files[@]}" 2>/dev/null)
    for path in "${!files[@]}"; do
        [ "${sums[$path]:-absent}" = "${sums[${files[$path]}]:-}" ] || printf '%s\n' "$path"
    done
fi

if ((${#units[@]})); then
    section units
    systemctl show -p Id,ActiveState,Job,Type,RemainAfterExit,TriggeredBy,Wants,Requires,BindsTo,PartOf \
        -p ConditionResult,ConditionTimestampMonotonic "${!units[@]}" || exit
    # From the disk: `show` tells what systemd read at its last reload.
    section installed
    systemctl list-unit-files --no-legend --plain "${!units[@]}" || exit
    section triggers
    systemctl list-units --type=socket,timer,path --state=active --no-legend --plain || exit
    section overrides
    for unit in "${!units[@]}"; do
        for path in {"$ETC","$RUN"}/system{,.control}/"$unit"{,.d/*.conf}; do
            if [ -f "$path" ] && [ ! -L "$path" ] && [ ! -e "$PLACED/files/${path//\//%}" ]; then
                printf '%s %s\n' "$unit" "$path"
            fi
        done
    done
fi
section stale
for path in /run/halab/stale/*; do printf '%s %s\n' "${path##*/}" "$(<"$path")"; done

for list in "$PLACED/packages" /usr/local/share/halab/packages; do
    [ -s "$list" ] || continue
    section image
    cat "$list"
    section packages
    # shellcheck disable=SC2016
    dpkg-query --show --showformat '${db:Status-Status} ${binary:Package} ${Version}\n' || exit
    break
done

if [ -n "$MEMBER" ]; then
    section cib
    timeout 60 cibadmin --query --scope configuration 2>/dev/null
fi
section end
