"""Connects the nodes peer to peer: it detects failures, carries requests, and fetches contents by their digest.

The rest of Veil uses :class:`veil.cluster.mesh.ports.Mesh`. :class:`veil.cluster.mesh.client.LibP2PMesh` implements it over
libp2p, and :class:`tests.doubles.mesh.network.FakeNetwork` provides meshes for tests. These run on asyncio, in the node.

:mod:`veil.cluster.mesh.meshd` is the child process, on trio; :mod:`veil.cluster.mesh.swim` is pure. What both processes use
(messages, blobs) lies here and needs no event loop.
"""
