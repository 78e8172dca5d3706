"""Gives Veil's programs the module names by which charts and pods start them, such as ``python -m veil.pods.guard``.

These names are released: a chart, or a pod that is stored in a Kubernetes cluster, can be older or newer than its image. This
folder is on the path of the package ``veil``, so its modules have those names wherever the programs' code is.
"""
