"""Tells an operator what earlier releases have left in a cluster, and how to replace it.

``open_marks`` is about the key epochs of releases before 0.5.0, and ``superseded`` about a Governor or a channel that a release
before 0.4.0 deployed.
"""
