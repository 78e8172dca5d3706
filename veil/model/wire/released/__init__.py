"""Holds the forms in which releases up to 0.3.0 wrote envelopes, resources, node infos and the policy.

These forms have no room for another field, so some fields travel in them as labels or as containers. Only this package knows how.
:func:`veil.model.wire.codec.decode` turns each form into today's message, and always will; :mod:`veil.model.wire.forms` writes
them while the cluster's least version reads no other. The bytes of these forms never change.

:mod:`veil.model.wire.released.sentences` reads the facts that releases up to 0.8.0 have only in the text of messages.
"""
