"""Converts the objects that earlier releases have stored.

``directories`` gives claims to a StatefulSet of a release before 0.8.0.
"""
