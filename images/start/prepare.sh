# shellcheck shell=sh
# Inside the tree: what services start from (halab_start).

# install_start: every Python of the guest knows of it from here on. START_PACKAGES: the services' packages.
install_start() {
	cp -R /tmp/images/start/halab_start /tmp/images/start/halab_start.pth /usr/lib/python3/dist-packages/
	echo "PACKAGES += tuple('${START_PACKAGES:?}'.split())" >>/usr/lib/python3/dist-packages/halab_start/__init__.py
	python3 -m compileall -q /usr/lib/python3/dist-packages/halab_start
}

# prepare USER SCRIPT [ARGUMENT...]: adds what a start by SCRIPT takes, a file for WSGI servers or - for stdin. What it is
# configured with is $conf. Each adds to the file that the last one wrote, so they take turns.
prepare() (
	user=$1
	shift
	flock 8
	file=$(python3 -c 'from halab_start.prepared import FILE; print(FILE)')
	runuser -u "$user" -- env OS_KEYSTONE_CONFIG_DIR=/tmp/services OS_GLANCE_CONFIG_DIR=/tmp/services \
		OS_PLACEMENT_CONFIG_DIR=/tmp/services OS_NEUTRON_CONFIG_FILES="${conf:-}" \
		OS_NOVA_CONFIG_FILES="/etc/nova/api-paste.ini;${conf:-}" \
		OS_NOVA_DISABLE_EVENTLET_PATCHING=yes EVENTLET_NO_GREENDNS=yes python3 -m halab_start "$@" >/tmp/start 8>&-
	# Another lane's service may read the file at any moment.
	install -D -m 0644 /tmp/start "$file.new"
	mv "$file.new" "$file"
) 8>/tmp/start.lock
