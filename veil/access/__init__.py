"""Says who may do what, and notes who did what.

Between organisations :mod:`veil.access.table` and :mod:`veil.access.access` decide. Within one, :mod:`veil.access.authorizer`
does. :mod:`veil.access.log` writes the access log.
"""
