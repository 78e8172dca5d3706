"""One node gives a namespace's replicas their turns to leave draining nodes, so that its services stay up.

A *turn* is one replica's permission to leave now. The node that gives it, the *judge*, follows the workload's strategy and the
namespace's PodDisruptionBudgets.
"""
