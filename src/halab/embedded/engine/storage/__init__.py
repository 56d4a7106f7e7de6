"""A stack's state on disk: the checkpoint, its encryption, its journal and its lock."""
