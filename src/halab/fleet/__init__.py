"""The computes and their servers, as the services' databases have them, and where each server could go."""
