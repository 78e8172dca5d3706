"""Holds what a node can do without, one folder for each feature. Only the command imports them.

A cluster places and runs workloads with none of them: backups, GitOps, autoscaling, web sites, pools of tasks and of places,
reports, and the two ways to join Veil and Kubernetes.
"""
