#!/bin/sh
# Debian's essential packages and apt: what every tree starts from. Runs on the host, in namespaces of its own.
# In: SUITE, SOURCES and ACQUIRE (see apt.sh), DEBS (folder of downloaded packages), WORK and OUT (empty folders).
# Out: OUT/root.
set -eu
umask 022
export DEBS
printf '%s\n' "$SOURCES" >"$WORK/sources.list"
# Without gpg, mmdebstrap does not find Debian's keys on another distribution. Newer packages have them as .pgp.
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
[ -e $keyring ] || keyring=${keyring%.gpg}.pgp
# Hooks run with the tree as $1; packages are hard links between the tree's archives and $DEBS.
# shellcheck disable=SC2016
exec mmdebstrap --mode=root --variant=apt --format=directory --include=ca-certificates,eatmydata \
	--keyring="$keyring" \
	--skip=download/empty --skip=essential/unlink --skip=cleanup/apt \
	--aptopt='APT::Install-Recommends "false"' \
	--aptopt='Acquire::Languages "none"' \
	--dpkgopt=force-unsafe-io \
	--dpkgopt=force-confold \
	--dpkgopt='path-exclude=/usr/share/man/*' \
	--dpkgopt='path-exclude=/usr/share/locale/*' \
	--dpkgopt='path-exclude=/usr/share/doc/*' \
	--dpkgopt='path-include=/usr/share/doc/*/copyright' \
	--setup-hook='printf "%s\n" "$ACQUIRE" >"$1/etc/apt/apt.conf.d/acquire"' \
	--customize-hook='rm "$1/etc/apt/apt.conf.d/acquire"' \
	--setup-hook='mkdir -p "$1/var/cache/apt/archives"' \
	--setup-hook='find "$DEBS" -name "*.deb" -exec cp -l -t "$1/var/cache/apt/archives" {} +' \
	--customize-hook='find "$1/var/cache/apt/archives" -name "*.deb" -links 1 -exec ln -f -t "$DEBS" {} +' \
	--customize-hook='rm "$1"/var/cache/apt/archives/*.deb' \
	"$SUITE" "$OUT/root" ${SOURCES:+-} <"$WORK/sources.list"
