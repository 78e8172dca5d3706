"""Holds a key ceremony among several dealers, none of which ever has the key (docs/internals/joint-ceremony.md).

:mod:`veil.secrecy.ceremony.joint.holding` is what the command calls, and :mod:`veil.secrecy.ceremony.joint.ports` is what it must
provide.
"""
