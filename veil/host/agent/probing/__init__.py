"""Runs probes and lifecycle hooks in containers."""
