"""Veil: a confidential, decentralized container orchestrator."""

__version__ = "0.10.0"
