"""Stops the Instances of a node that has fallen silent.

When a machine dies, its containers end too. A cluster outlives its node, and would run replicas that other members have been
given meanwhile. So the node renews a Lease (:mod:`veil.features.kubernetes_member.guard.heartbeat`), and pods of their own watch
it (:mod:`veil.features.kubernetes_member.guard.watch`). The guard only stops: the node starts a replica again when a coordinator
lets it.
"""
