"""A cloud's networks on its host: which addresses they take, how they are entered, connected and repaired."""
