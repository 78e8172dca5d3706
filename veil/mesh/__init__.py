"""Connects the nodes peer to peer: it detects failures, carries requests, and fetches contents by their digest.

:class:`veil.mesh.ports.Mesh` is what the rest of Veil uses; :class:`veil.mesh.client.LibP2PMesh` is it over libp2p,
:class:`tests.doubles.mesh.network.FakeNetwork` hands out ones for tests. These run on asyncio, in the node.

:mod:`veil.mesh.meshd` is the child process, on trio; :mod:`veil.mesh.swim` is pure. What both processes use (messages, blobs)
lies here and needs no event loop.
"""
