"""Pods and Jobs that match a TaskPool run in its slots, with no transaction and no decision.

A *run* is one Instance of such a task. A *host* is a node that holds slots, and a *ticket* is the random name under which it
knows a run.
"""
