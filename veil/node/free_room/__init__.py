"""Holds what only a node that lends whatever is free needs: its secret reserve, and the count of what its answers reveal.

The committee's limits for such nodes are in :mod:`veil.secrecy.placement.rules.company` and
:mod:`veil.secrecy.placement.committee.allowance`.
"""
