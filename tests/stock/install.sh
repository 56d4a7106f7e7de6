#!/bin/bash
# Runs in a minimal Debian 13 tree and makes it a lab host. It prepares nothing for halab: halab sets up its own
# tools and Python environment here, by its usual command, because the machine has no network once it boots.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
put() { install -D -m 0644 /dev/stdin "$1"; }

printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
echo MODULES=list | put /etc/initramfs-tools/conf.d/small
apt-get -q update
apt-get -qy install initramfs-tools systemd-sysv dbus libpam-systemd apparmor openssh-server procps nftables
printf '%s\n' virtio_pci virtio_blk ext4 >/etc/initramfs-tools/modules
apt-get -qy install linux-image-amd64
echo update_initramfs=no | put /etc/initramfs-tools/update-initramfs.conf
rm /usr/sbin/policy-rc.d

echo stock | put /etc/hostname
printf '[Match]\nDriver=virtio_net\n[Network]\nAddress=192.0.2.15/24\n' | put /etc/systemd/network/lan.network
# By default the kernel drops audit lines, AppArmor's denials among them, when they come quickly.
echo kernel.printk_ratelimit=0 | put /etc/sysctl.d/every-denial.conf
systemctl enable systemd-networkd.service
systemctl mask apt-daily{,-upgrade}.timer systemd-networkd-wait-online.service

# Its verdict is about the machine that builds this tree.
./halab doctor --install --yes || ls /var/cache/halab/tools/debian-*/bin/virsh
rm -rf ~/.pulumi /var/lib/halab /var/cache/halab/pip
# Compiled now, not under emulation at the first import.
(cd /var/cache/halab/venv/*/lib/*/site-packages && /usr/local/bin/python3.15 -m compileall -q pulumi* asyncssh rich typer yaml lxml \
    cryptography grpc google pycdlib pymysql amqp ./*.py dill semver opentelemetry httpcore httpx h11 anyio zstandard \
    packaging)

# For the tests that install a system libvirtd or set up a lab host, as an admin would.
apt-get clean
apt-get -qy install --download-only libvirt-daemon-system qemu-system-x86 qemu-utils dnsmasq-base genisoimage xsltproc uidmap \
    fence-virtd iputils-ping python3 socat sudo
