"""A changed ConfigMap or Secret reaches the holders of the replicas that name it.

They get the key to the object's sealed spec, which opens no other version. The chain names that spec by its digest, so the giver
cannot forge a value. :mod:`veil.node.instances.updated_objects` does the rest.
"""
