"""Implements the command `veil`. ``SECTIONS`` in :mod:`veil.cli.main` lists its commands."""
