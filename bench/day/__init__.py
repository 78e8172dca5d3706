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

The run in docs/internals/measured.md has seed 1, the preset ``lan`` and marks for all nodes that tie, and takes 21 minutes of
processor time. A member evaluates on two cores: one mark among 16 places costs 2.1 s of processor time, as with ``flooded``,
and takes 1.2 s. Workloads have 10 replicas on average, 20 nodes join, and 20 are drained. At its end 29,440 replicas ran. Two
that fit no node were waiting, and 13 of the DaemonSet, which that run renumbered when nodes went. Veil keeps a daemon's number,
so it needs fewer decisions.
"""
