"""Parses the small notations in manifests: quantities, durations, schedules, selectors, patches, conditions."""
