"""Keeps, rotates and reads containers' log files."""
