"""Pure functions say what to create and remove, given desired and observed Instances, and how a Workload's status reads.

Used by the controllers (which act) and by the node (which shows), so that both mean the same by the same words.

DaemonSets and StatefulSets are forms of a Workload. Their rounds ask all eligible nodes as usual, and unsuitable nodes answer
"never".

- A DaemonSet has ``everyNode``. A home node sets its replicas to the number of eligible nodes. When a node joins, the workload
  gets one more replica, and only the new node can accept it. When a node leaves, the other replicas keep their nodes and their
  numbers. The coordinator opens no round while every eligible node that answers has one.
- Work that ends can have ``everyNode`` too. Its number never falls, and it is complete only when the chain has its end.
- A StatefulSet has ``ordered``, and each replica has a claim of its own.
"""
