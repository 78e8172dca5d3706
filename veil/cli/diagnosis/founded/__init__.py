"""Holds what `veil doctor` knows of a founded cluster: machines that are still joining, and advice for founders."""
