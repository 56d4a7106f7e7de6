"""Decides which operations a program's resources need, and in which order."""
