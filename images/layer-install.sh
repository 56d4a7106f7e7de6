#!/bin/sh
# A tree plus packages. Runs on the host, in mount and pid namespaces of its own.
# In: BELOW (a tree), PACKAGES (space separated), DEBS, OUT (an empty folder). Out: OUT/root.
# Progress: apt's status lines on file descriptor 3.
set -eu
umask 022
. "$(dirname "$0")/tree.sh"
. "$(dirname "$0")/apt.sh"
root=$OUT/root
archives=$root/var/cache/apt/archives
clone_tree "$BELOW" "$root"
enter_tree "$root"
reach_archives "$root"
find "$DEBS" -name '*.deb' -exec cp -l -t "$archives" {} +
printf '#!/bin/sh\nexit 101\n' | install -m 0755 /dev/stdin "$root/usr/sbin/policy-rc.d"
# Each of 300 packages would start two Pythons to compile its modules, tests and all: finish.sh compiles them at once.
mkdir "$root/tmp/bin"
ln -s /bin/true "$root/tmp/bin/py3compile"
install_packages() {
	# shellcheck disable=SC2086
	in_tree "$root" eatmydata apt-get -q -y -o APT::Keep-Downloaded-Packages=true -o APT::Status-Fd=3 -o Dpkg::Use-Pty=0 \
		-o DPkg::Path=/tmp/bin:/usr/sbin:/usr/bin install $PACKAGES
}
# The package index is as old as the lowest layer: refresh it only when a package has moved on since.
install_packages || { in_tree "$root" apt-get -q update && install_packages; }
find "$archives" -name '*.deb' -links 1 -exec ln -f -t "$DEBS" {} +
rm -f "$archives"/*.deb
leave_tree "$root"
