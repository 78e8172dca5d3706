"""Decides when a replica that found no room is tried again.

The next attempt begins with the optimistic decision. A replica may owe 18 decisions and pays off 40 a day. Its timer leaves 8 of
the 18 for news of room.

- ``TryAgain`` goes to all acting coordinators, at most once in ``renew_s``. A coordinator sends it when a replica of its shards
  ends. A node sends it when it can take replicas again or has grown. It names no cause.
- A node with a share reports its replicas' ends itself: a guest's by ``TryAgain``, and its owner's by ``RoomFor``.
- ``StillWaiting`` hands pauses and debts to the next term's coordinator, which accepts a pause of four hours at most. A stand-in,
  or a coordinator that restarts, begins with the shortest pause.
"""
