"""Stand-ins for a healthy cloud, for the checks of `halab verify`. A test replaces one of their answers."""
