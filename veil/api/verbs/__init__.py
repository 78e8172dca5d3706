"""Carries out get, list, create, update, patch and delete on the store, with Kubernetes' rules and without HTTP.

``verbs`` has the six verbs. ``reading`` finds one object, and ``listing`` those of a list or watch. ``creating``, ``replacing``
and ``patching`` each make the new object of their request, and ``writing`` takes it through ``admission`` to ``storing``.
``deleting`` ends an object. A feature takes part only through :mod:`veil.api.extension`.

Spec, labels, annotations, finalizers and owner references of chain-held kinds, and a cordon, go through the
:class:`~veil.api.ports.ObjectWriter`. Field managers and status are this node's own and go straight into the store, except for
the part of a status that :mod:`veil.model.manifest.records` names.
"""
