"""`halab fault explore`: the search for the faults that break a stack (docs/guides/explore.md)."""
