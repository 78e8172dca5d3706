"""Carries the posts of a joint ceremony between the dealers' commands, through their nodes and over the mesh.

A command writes its posts into its node's directory (``shelf``). The node gives them to their readers, also while no command
runs (:mod:`veil.node.peers.posts`). A command reads another dealer's post in pieces (``client``), which its node asks for
(``local_socket``).
"""
