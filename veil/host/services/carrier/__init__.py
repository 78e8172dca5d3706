"""The carrier is the child process that answers DNS queries and carries connections between Instances.

It starts in ``process``.
"""
