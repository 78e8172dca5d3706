"""Veil's own look-ups, in C: several rows go through each piece of a key, and come out with Concrete's bytes.

Read ``rotation.c`` and ``key_switch.c`` first. Only ``lanes.h`` differs between processors.
"""
