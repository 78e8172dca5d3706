"""Decides what each node, account and user may do, and logs what users did.

Between organisations :mod:`veil.access.table` and :mod:`veil.access.access` decide. Within one, :mod:`veil.access.authorizer`
does. :mod:`veil.access.log` writes the access log.
"""
