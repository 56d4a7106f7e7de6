# Sourced by the layer and image scripts: a Debian tree as a directory, entered as a chroot.

# clone_tree FROM TO: the files of /usr are hard links, so replace them, as dpkg does, and never write into one.
clone_tree() {
	mkdir -m 0755 "$2"
	find "$1" -mindepth 1 -maxdepth 1 ! -name usr -exec cp -a --reflink=auto -t "$2" {} +
	cp -al "$1/usr" "$2/"
}

enter_tree() { # ROOT
	mount -t proc proc "$1/proc"
	mount -t tmpfs -o mode=0755 tmpfs "$1/run"
	mount -t tmpfs -o mode=1777 tmpfs "$1/tmp"
	mount -t tmpfs -o mode=0755 tmpfs "$1/dev"
	for node in null zero full random urandom tty; do
		: >"$1/dev/$node"
		mount --bind "/dev/$node" "$1/dev/$node"
	done
	ln -s /proc/self/fd "$1/dev/fd"
	mkdir -m 1777 "$1/dev/shm"
	mkdir -p "$1/run/lock"
	cp -L /etc/resolv.conf "$1/etc/resolv.conf"
}

leave_tree() { # ROOT
	umount --lazy "$1/dev" "$1/tmp" "$1/run" "$1/proc"
}

# in_tree ROOT COMMAND...: of the caller's environment only the proxies stay. They may hold passwords, so they are
# no arguments.
in_tree() {
	tree=$1
	shift
	others=$(env | sed -nE -e '/^(https?_proxy|no_proxy|APT_CONFIG)=/d' -e 's/^([A-Za-z0-9_%]+)=.*/-u \1/p')
	# shellcheck disable=SC2086
	chroot "$tree" /usr/bin/env $others PATH=/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
}
