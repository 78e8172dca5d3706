"""A PersistentVolumeClaim is an object of its own, found by its name. Only its own deletion ends it.

``views`` shows claims, ``of_replicas`` makes those of StatefulSets, ``uses`` says which programs have one, ``writer`` holds
the rules that every write and deletion passes, and ``undeleting`` restores a deleted claim.

Three rules apply to each claim:

- Its envelope names its node. The acting home node writes that after the first round of a replica that uses it, and repeats it in
  the workload's ``steering``. From then on all other nodes answer "never". Such a round reveals whether one node has room, so a
  node of another organisation accepts data only with its operator's permission. A replica starts only when the chain says that
  its claims are on its node, so two workloads cannot start one claim on two nodes.
- A finalizer of the registry delays its deletion. The acting home node removes that when no program uses the claim.
- Its size is sealed to its node in the envelope, so the claim can grow without a new template.
"""
