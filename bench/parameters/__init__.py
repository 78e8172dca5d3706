"""Derives the cryptographic parameters, and the tables of docs/internals/fhe.md and pads.md: ``python -m bench.parameters``."""
