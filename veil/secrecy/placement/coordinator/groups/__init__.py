"""A coordinator finds places for all replicas of a group before it binds any, and answers trials by the same search.

A search that gives its places back pauses for at least a random 3 to 6 times as long as it held them. A new coordinator waits for
a lease before it searches for an older workload. A trial's count is sent once the places are free.

A group's leaves are never countersigned. A winner that dies between its last confirmation and the append is replaced like a
lost node, while the others start. In a trial, winners refuse the binding, and members keep the template's key.
"""
