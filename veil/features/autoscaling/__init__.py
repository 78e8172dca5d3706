"""Scales workloads as their HorizontalPodAutoscalers say.

``rules`` decides how many replicas one wants, and is pure. ``node`` measures, writes that number, and shares the statuses by
``messages``. ``capability`` adds this to the node, and ``api`` to its API. ``explanations`` is for `veil why`.
"""
