"""Lets small waiting workloads share the decisions of the committee: a home node reserves a pool of places for them.

A pool is a workload without a template that no API shows. While it is placed, the acting home node tells the workloads'
coordinators to wait, each time for ``offer_s``. They wait only with replicas that queued anyway, or are new behind such a one of
their namespace, and for two minutes at most.
"""
