"""Lets a small member read the members' chain without a copy of it.

The member asks the seats of the oldest organisations over the mesh, and trusts only an answer that more than half of them give.
So a lie needs as many organisations as could decrypt everything. The answers reach the node through an ordinary RPC endpoint on
its own machine, and the node checks them as it checks every endpoint's.
"""
