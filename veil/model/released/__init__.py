"""Reads the messages and databases that earlier releases have stored.

``envelope``, ``resources``, ``node_info`` and ``policy`` have the forms of releases up to 0.3.0. These have no room for another
field, so some fields travel in them as labels or as containers. Only this package knows how. :func:`veil.model.wire.codec.decode`
turns each form into today's message, and always will; :mod:`veil.model.wire.forms` writes them while the cluster's least version
reads no other. The bytes of these forms never change.

``sentences`` reads the facts that releases up to 0.8.0 have only in the text of messages, and ``sealed_columns`` seals the rows
that these releases left readable.
"""
