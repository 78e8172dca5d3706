"""Keeps members' figures and workloads from each other: keys, sealing, placement, and who gets what.

``fhe`` computes on ciphertexts, with the keys that a ``ceremony`` makes. ``objects`` splits an object into public and sealed
parts, and joins them again. ``placement`` decides which node runs a replica, and proves it. ``access`` says what each party may
ask, and ``homes`` which node acts for a namespace. ``released`` has the code for what earlier releases have left.
"""
