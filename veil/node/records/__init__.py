"""The acting home node writes to the chain what it observes of Workloads: replica counts, endings, places of data.

Nothing here makes an object: controllers do, and ``controllers/README.md`` says why records are the node's own work. Each
``sync`` is level-triggered and runs in a loop of the node (:mod:`veil.node.duties`).
"""
