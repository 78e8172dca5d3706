"""Backs up claims, and restores them.

``restic`` does the work on one directory. ``node`` decides when, and gives orders to the data's node by ``messages``.
``capability`` adds this to the node, ``api`` to its API, and ``metrics`` to what it reports. ``commands`` has `veil backup` and
`veil restore`, and ``explanations`` and ``claim_notes`` are for `veil why`. The records of rules and backups are in
:mod:`veil.model.store.backups`, because a claim's status shows them.
"""
