"""Decides how many replicas a HorizontalPodAutoscaler wants. Pure: :mod:`.autoscaling.node` measures, writes and has the clock.

Each periodic evaluation of an autoscaler is called a *look*.

The algorithm is Kubernetes' (https://kubernetes.io/docs/tasks/run-application/horizontal-pod-autoscale/#algorithm-details), with
one more limit on growth: each new replica needs a placement that asks other organisations' nodes
(:mod:`veil.features.autoscaling.rules.budget`).
"""
