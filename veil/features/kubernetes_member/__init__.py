"""Runs a node's Instances as pods in one namespace of a Kubernetes cluster, so that the whole cluster is one member.

It does for pods what :mod:`veil.host.agent` does for containers, behind the Protocols of :mod:`veil.host.agent.ports`. The
cluster's objects are the truth, and a node that restarts finds them again by their marks
(:mod:`veil.features.kubernetes_member.marks`). Kubernetes' own messages name and count machines, so they go to the operator
alone, and never into a status or an answer to another member.

It is not a runtime driver: a driver runs single containers, whereas a kubelet runs whole pods, with their probes and restarts.

One Kubernetes namespace holds all Veil namespaces, because creating namespaces needs a right on the whole cluster. So names
cannot come from the cluster's DNS: the gateway answers them, and tells by the port of a Service which name a connection meant.
"""
