"""This package has Veil's own look-ups, in C. Several rows go through each piece of a key, and give Concrete's bytes.

Read ``rotation.c`` and ``key_switch.c`` first. Only ``lanes.h`` differs between processors.
"""
