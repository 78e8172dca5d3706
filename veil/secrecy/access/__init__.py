"""Decides what each node, account and user may do, and logs what users did.

Between organisations :mod:`veil.secrecy.access.table` and :mod:`veil.secrecy.access.access` decide. Within one,
:mod:`veil.secrecy.access.authorizer` does. :mod:`veil.secrecy.access.log` writes the access log.
"""
