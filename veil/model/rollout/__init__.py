"""Decides which Instances a Workload needs created or removed, and computes its status. All functions are pure.

The controllers act on these results and the node shows them, so that both use the same definitions.

DaemonSets and StatefulSets are forms of a Workload. Their rounds ask all eligible nodes as usual, and unsuitable nodes answer
"never".

- A DaemonSet has ``everyNode``. A home node sets its replicas to the number of eligible nodes. When a node joins, the workload
  gets one more replica, and only the new node can accept it. When a node leaves, the other replicas keep their nodes and their
  numbers. The coordinator opens no round while every eligible node that answers has one.
- Work that ends can have ``everyNode`` too. Its count never falls, and it is complete only when the chain records its end.
- A StatefulSet has ``ordered``, and each replica has a claim of its own.
"""
