"""Simulates a day of a large cluster on the real placement code, in virtual time.

What the simulation leaves out:

- Renewals and announcements that say nothing new, all renewals to stand-ins, and cover telemetry. A living holder counts as
  heard, and a dead one as last heard up to 5 s before its death, so leases end on time. The figures for cores charge each such
  message what a renewal costs a real node in ``bench.growth``, measured in the same run (0.19 ms). Holders do not fence.
- Idle ticks. Members and coordinators tick once a second while they have work, and other nodes when their replicas change.
- Signatures, sealed boxes, pads, partial decryptions and the mesh. What several nodes compute alike is computed once. So the
  cores are a lower bound. That time delays nothing; a message takes 1 to 30 ms.
- Home nodes and controllers, and so pools, rollouts and takeovers. Containers start at once.
- The chain's delays. All nodes share one view, and an append is final within a second.
- The policy's limits on decisions for each candidate and on replicas for each hour are off.
"""
