"""What a scenario tracks about the nodes while faults run: power, reboots, fencing and starting services."""
