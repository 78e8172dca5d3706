"""Runs a node's Instances as pods, as :mod:`veil.host.agent` runs them as containers."""
