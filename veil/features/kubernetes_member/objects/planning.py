"""Reads a template with the agent's own plan, so that a field means the same in a cluster as on a machine."""

import re
from dataclasses import replace
from pathlib import Path

from msgspec import structs

from veil.errors import InvalidInput
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.spec import InstancePlan, LogPaths, Surroundings, plan_instance
from veil.host.agent.plan.variables import OWN_FIELDS
from veil.model.wire.claims import home_name
from veil.model.wire.needs import ContainerResources

ASSUMED = ContainerResources(cpu_milli=1000, memory_bytes=1 << 30)
"""A ``resourceFieldRef`` gives these figures for a container that asks for none. The plan would give the machine's size."""

_ASKED_ABOUT = re.compile(r"/([^/)]*)\)")
"""Matches at least the container's name in each :func:`veil.host.agent.plan.resource_fields.reference`."""


def plan_for_pod(desired: DesiredInstance, node: str) -> InstancePlan:
    """Returns the Instance's plan. Raises InvalidInput; KeyError, TypeError, AttributeError."""
    asked = desired.resources.containers
    nowhere = Path()
    surroundings = Surroundings(
        node=node,
        log_paths=LogPaths(nowhere),
        volumes_home=nowhere,
        network_home=nowhere,
        claims_home=Path(home_name(desired.key.object_id, desired.uid, desired.line)),
        requests_are_limits=True,  # no cgroup holds all guests together, and a LimitRange would fill in a limit below the request
    )
    with_assumed = {name: _or_assumed(asked.get(name, ContainerResources())) for name in _names(desired)}
    plan = plan_instance(replace(desired, resources=structs.replace(desired.resources, containers=with_assumed)), surroundings)
    if plan.datasets:
        raise InvalidInput("a pod cannot have a dataset", hint="run it on a node with containerd that offers the dataset")
    memory = [asked.get(planned.name, ContainerResources()).memory_bytes for planned in plan.lasting]
    return replace(plan, memory_bytes=sum(memory) if all(memory) else 0)


def _names(desired: DesiredInstance) -> set[str]:
    """Returns the names of all containers, and every other name that a variable or a file asks about."""
    containers = [*desired.spec["containers"], *(desired.spec.get("initContainers") or ())]
    values = [str(entry.get("value", "")) for container in containers for entry in container.get("env") or ()]
    for volume in desired.spec.get("volumes") or ():
        values += map(str, ((volume.get("secret") or {}).get(OWN_FIELDS) or {}).values())
    return {
        *(str(container["name"]) for container in containers),
        *(name for value in values for name in _ASKED_ABOUT.findall(value)),
    }


def _or_assumed(asked: ContainerResources) -> ContainerResources:
    return structs.replace(
        asked, cpu_milli=asked.cpu_milli or ASSUMED.cpu_milli, memory_bytes=asked.memory_bytes or ASSUMED.memory_bytes
    )
