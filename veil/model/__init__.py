"""Defines Veil's objects and messages, and the rules that hold for them wherever they are.

``manifest`` turns YAML into valid objects, ``wire`` gives every message its bytes, and ``store`` keeps both on a node's disk.
``rollout`` says which replicas a workload should have, and ``kube_rules`` has what Veil copies from Kubernetes. Nothing here
talks to another machine. ``released`` has the code for what earlier releases have left.
"""
