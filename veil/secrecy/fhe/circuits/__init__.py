"""This package has the placement circuits, one file for each design, each with its clear reference beside it.

A circuit is a function of this release on encrypted numbers (:mod:`veil.secrecy.fhe.circuits.torus`), and an epoch only names it.
Nothing here imports Concrete.
"""
