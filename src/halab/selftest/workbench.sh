#!/bin/sh
# workbench.sh PYTHON STAND_IN PATH COMMAND...: the first program in the tests' root. PYTHON is the interpreter of halab's
# environment. If this root lacks it, STAND_IN takes its place. HOSTS_APT_CONF has the host's way to Debian's archives.
set -eu
python=$1 stand_in=$2 name=${2##*/}
export PATH="$3"
shift 3

if [ "$stand_in" != "$python" ]; then
    # Behind a link, ./halab would take it for another Python, and replace its environment.
    cp --remove-destination "$stand_in" "$python"
    ln -sfn "${stand_in%/bin/*}/lib/$name" "/usr/lib/$name"
fi
[ -e "/usr/local/bin/$name" ] || ln -s "$python" "/usr/local/bin/$name"
printf '%s\n' "${HOSTS_APT_CONF:-}" >/etc/apt/apt.conf.d/host
unset HOSTS_APT_CONF
# What OpenStack's clients would cache in the user's home ends with this root. Go's cache is too large for memory.
export GOCACHE="${GOCACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/go-build}" XDG_CACHE_HOME=/var/cache/tests
# The tests neither see the host's daemons nor leave a file among theirs.
case $(pwd -P) in
    /run/*) ;;
    *) mount -n -t tmpfs -o mode=0755 tmpfs /run && mkdir /run/lock ;;
esac
exec "$@"
