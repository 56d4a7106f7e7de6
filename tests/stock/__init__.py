"""A stock Debian 13 lab host as an emulated machine: systemd, cgroup2, AppArmor, kernel modules and KVM."""
