"""A cloud as plain values that follow from its stack file: nodes, addresses, names, secrets and images."""
