"""Holds what all other parts build on, and knows nothing of workloads, the chain or the mesh.

Here are the basic types, a node's identity and its settings, and the one safe way to do each dangerous thing: to write a file, to
start a process, to dial a server that another party has named, and to print another party's text.
"""
