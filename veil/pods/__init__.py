"""Runs a node's Instances as pods in one namespace of a Kubernetes cluster, so that the whole cluster is one member.

It does for pods what :mod:`veil.agent` does for containers, behind the Protocols of :mod:`veil.agent.ports`. The cluster's
objects are the truth, and a node that restarts finds them again by their marks (:mod:`veil.pods.marks`). Kubernetes' own messages
name and count machines, so they go to the operator alone, and never into a status or an answer to another member.
"""
