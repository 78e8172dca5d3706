"""Lets small waiting workloads share the decisions of the committee: a home node reserves a pool of places for them.

A pool is a workload without a template that no API shows. Each of its replicas is a *place*: room on a node, which a waiting
replica then takes over. While the pool is being placed, the acting home node tells the workloads' coordinators to wait, each time
for ``offer_s``. They hold back only replicas that queued for the committee anyway, and new ones behind such a replica of their
namespace, and for two minutes at most.
"""
