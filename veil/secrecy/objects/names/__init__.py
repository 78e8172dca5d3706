"""Keeps the names and labels of a namespace's objects from the chain and from strangers.

The writer gives each object an alias (:mod:`veil.model.wire.aliases`), and seals its name and labels. The reader stores it under
its name where the node has the namespace's key, and under its alias elsewhere. So the API and the controllers need no
translation.
"""
