"""An uplink carries one Instance's TCP and UDP to and from another network, over one stream of bytes.

The Instance's host holds one end (:mod:`veil.host.services.carrier.uplinks`), and a stand-in in that network holds the other.
This package imports only the standard library, because a Pod waits for its stand-in to start.
"""
