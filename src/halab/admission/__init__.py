"""Whether another stack fits on this host: doctor, list, new."""
