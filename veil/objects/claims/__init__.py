"""A PersistentVolumeClaim is an object of its own, found by its name. Only its own deletion ends it.

``views`` shows claims, ``of_replicas`` makes those of StatefulSets, ``uses`` says which programs have one, ``writer`` holds
the rules that every write and deletion passes, and ``undeleting`` takes a deleted claim back.
"""
