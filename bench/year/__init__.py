"""Extrapolates what a CronJob of every minute costs in a year: ``python -m bench.year [--json]``."""
