"""Holds room in the cluster with placeholders, and offers only that.

The rest of a quota is not room: the machines may be full, and a node has no right to read them. So it keeps pods of the lowest
priority that do nothing. The scheduler evicts them for any pod that finds no other place, and nominates that pod for their room,
so no pod of the same priority gets in between. An Instance's pod takes its room in this way, as every other pod of the cluster
may. No figure of this package goes into a log or a message.
"""
