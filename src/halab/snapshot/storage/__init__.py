"""The files that a snapshot consists of: disk layers and RAM images of VMs, archives of containers."""
