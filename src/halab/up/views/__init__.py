"""What the user sees of a run: live progress, timing tables, diffs and diagrams."""
