"""Isolates containers from the machine and from each other: profiles, user namespaces, limits."""
