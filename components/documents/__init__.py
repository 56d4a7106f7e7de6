"""What the program writes for others to read: clients' login files, lab hosts' attachments, and diagrams."""
