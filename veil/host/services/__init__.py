"""Lets programs find and reach each other by name, on whatever nodes they run.

A process of its own serves the Instances of one node (:mod:`veil.host.services.carrier.process`). It keeps running while the node
is down, as containers do, and reads what the node knows from one file (:mod:`veil.host.services.state`).
"""
