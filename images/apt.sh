# Sourced after tree.sh by the scripts that fetch packages.
# In: SOURCES (lines of a sources.list; empty: the tree's own), ACQUIRE (lines of the host's apt.conf).

# reach_archives ROOT: apt in an entered tree goes where the host's goes, and the same way. All of it is in the tree's
# /run, so no image keeps a proxy's password.
reach_archives() {
	mkdir "$1/run/apt" "$1/run/certs"
	printf '%s\n' "$ACQUIRE" >"$1/run/apt/apt.conf"
	if cp -L /etc/ssl/certs/ca-certificates.crt "$1/run/certs/"; then
		echo 'Acquire::https::CAInfo "/run/certs/ca-certificates.crt";' >>"$1/run/apt/apt.conf"
	fi
	export APT_CONFIG=/run/apt/apt.conf
	cp -L /etc/hosts "$1/etc/hosts"
	list=$1/etc/apt/sources.list
	had=$(cat "$list")
	printf '%s\n' "${SOURCES:-$had}" | sed -E 's| copy:(/run/mirror)?| copy:/run/mirror|' >"$list"
	sed -n 's|^deb copy:/run/mirror\([^ ]*\) .*|\1|p' "$list" | sort -u | while read -r folder; do
		mount --mkdir --rbind "$folder" "$1/run/mirror$folder"
	done
	[ "$(cat "$list")" = "$had" ] || in_tree "$1" apt-get -q update
}
