"""Holds the steps that bring a replica from the backlog to a node.

1. :mod:`.scheduling` picks the workload whose turn it is.
2. :mod:`.selection` picks those of its replicas that one round can place, or says why they have to wait.
3. :mod:`.home` offers them to their owner's nodes, if that needs no round. Otherwise :mod:`.opening` opens one,
   which then runs by itself (:mod:`veil.secrecy.placement.coordinator.round`).
4. :mod:`.binding` has the leaves that nodes accepted appended or countersigned, and tells the winners.
5. :mod:`.unplaced` decides when the other replicas are tried again, and what their user is told.

The steps share :mod:`.state`. Between them a replica is in :mod:`.open_rounds` or :mod:`.pending_leaves`, and :mod:`.under_way`
keeps it from getting into two at once.
"""
