"""Holds the steps of a write. :mod:`veil.secrecy.objects.writer` takes them in the order that makes the write safe."""
