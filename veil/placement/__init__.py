"""Decides which node runs a replica.

Each role of a round has its folder, and none imports another's; the files here are what they share.

Four files put the roles together: ``core`` (all of one node), ``service`` (on asyncio), ``status_reader`` and ``audit``.
"""
