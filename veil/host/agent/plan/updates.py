"""Plans an Instance whose ConfigMaps or Secrets have changed, so that no container restarts for it. Pure.

Containers keep the digests of the sealed template. A container that starts for another reason is made again if its variables
differ.
"""

import hashlib
from dataclasses import replace

from veil.errors import InvalidInput
from veil.host.agent.plan.keys import LABEL_SPEC, LABEL_VALUES, DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, Planned, Surroundings, plan_instance


def plan_with_updates(desired: DesiredInstance, surroundings: Surroundings) -> InstancePlan:
    """Returns the plan with the newest values. Raises InvalidInput for a sealed template that cannot be run."""
    sealed = plan_instance(replace(desired, spec=desired.sealed_spec or desired.spec), surroundings)
    sealed = replace(sealed, awaits_objects=desired.awaits_objects, lacks_key=desired.lacks_key)
    if desired.sealed_spec is None or desired.lacks_key:
        return sealed
    try:
        updated = plan_instance(desired, surroundings)
    except InvalidInput:  # a subPath names a key that is gone
        return replace(sealed, lacks_key=True)
    return replace(
        updated,
        awaits_objects=desired.awaits_objects,
        inits=tuple(map(_in_place_of, sealed.inits, updated.inits)),
        containers=tuple(map(_in_place_of, sealed.containers, updated.containers)),
    )


def _in_place_of(sealed: Planned, updated: Planned) -> Planned:
    labels = {**updated.spec.labels, LABEL_SPEC: sealed.digest}
    if _values_digest(updated) != _values_digest(sealed):
        labels[LABEL_VALUES] = _values_digest(updated)
    return replace(updated, digest=sealed.digest, spec=replace(updated.spec, labels=labels))


def _values_digest(planned: Planned) -> str:
    return hashlib.sha256(repr((sorted(planned.spec.env.items()), planned.spec.mounts)).encode()).hexdigest()[:32]
