"""Measurements that anybody can repeat, one file a question: ``python -m bench.NAME``.

A Python that was built without optimisation, as pyenv does by default, takes about a quarter longer. When several evaluators
share two cores, one thread each is about twice as fast (VEIL_EVALUATOR_THREADS).
"""
