"""Runs a node's Instances as pods, as :mod:`veil.agent` runs them as containers."""
