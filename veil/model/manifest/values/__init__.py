"""Parses the small notations in manifests: scalars, schedules, versions, conditions."""
