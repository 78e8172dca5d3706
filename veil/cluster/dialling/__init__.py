"""Connects to another member: at one of its own ports, or else through its *tunnel*, also from behind a proxy.

``dialler`` is the one way in. ``tunnel`` defines the requests, and ``tunnel_client`` sends them. The other end is
:mod:`veil.host.services.carrier.tunnel`.
"""
