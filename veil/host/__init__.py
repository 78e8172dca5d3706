"""Runs containers on this machine, and keeps them in.

The ``agent`` makes the containers equal to the Instances that are bound to this node, through a ``runtime``. ``services`` and
``uplink`` connect them. The operator's terms for guests are in ``lending``, those for a site's data in ``datasets``, and
``signatures`` checks who has signed an image. ``released`` has the code for what earlier releases have left.
"""
