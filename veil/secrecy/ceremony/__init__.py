"""Holds a key ceremony as ``veil key`` runs it: its plan and committee, the dealing, the epoch's files, its announcement.

A running node uses only :mod:`veil.secrecy.ceremony.publication`, to read the epoch that a ceremony made.
"""
