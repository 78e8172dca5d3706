"""The child process that is a node's end of the mesh: libp2p, on trio. It starts in ``__main__``.

Nothing is imported here: ``__main__`` leaves parts out of libp2p before anything imports it.
"""
