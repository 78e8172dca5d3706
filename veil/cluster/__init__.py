"""Connects a node to the others: by the chain, which orders what members write, and by the mesh, which carries their requests.

``chain`` reads and writes the registry. ``members_chain`` runs a chain of the members' own, and ``light_client`` reads it for a
small member. ``channel`` accepts changes ahead of the chain. ``mesh`` has libp2p and SWIM, and ``inbound`` limits the connections
that strangers open. ``released`` has the code for what earlier releases have left.
"""
