"""The virtual node makes a Veil cluster one Node of its owner's Kubernetes. It is a client of both, and stores nothing.

For each Pod that Kubernetes binds to that Node it creates a *remote Pod* in Veil, which a *host* runs. `translation/` writes the
remote Pod, `pods/` keeps the two alike, `kubelet/` serves the API server, and `network/` connects the remote Pod with the
cluster. The other direction, in which a Kubernetes cluster runs Veil's workloads, is :mod:`veil.features.kubernetes_member`.
"""
