"""Decides when a replica that found no room is tried again.

The next attempt begins with the *optimistic* decision, which rounds in favour of fitting. Each decision that does not place the
replica is a debt: it may owe 18, and pays off 40 a day. Attempts by timer leave 8 of the 18 for attempts after news of room.

- ``TryAgain`` goes to all acting coordinators, at most once in ``renew_s``. A coordinator sends it when a replica of its shards
  ends. A node sends it when it can take replicas again or has grown. It names no cause.
- A node with a share reports its replicas' ends itself: a guest's by ``TryAgain``, and its owner's by ``RoomFor``.
- ``StillWaiting`` hands pauses and debts to the next term's coordinator, which accepts a pause of four hours at most. A stand-in,
  or a coordinator that restarts, begins with the shortest pause.
"""
