"""What all commands print with: tables, durations, timed steps."""
