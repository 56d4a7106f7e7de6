"""Figures computed from a scenario's history: outages, seconds of lost service, stale reads, CPU pressure. Pure."""
