"""Where and how a cloud's nodes run. `interface.Backend` is what the rest of halab sees of that."""
