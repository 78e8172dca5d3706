"""Plans a container that `kubectl debug` adds to a running Instance. Pure.

It is planned as a further init container, so it passes the same checks and may use what the Instance's containers share.
"""

from collections.abc import Callable
from dataclasses import replace

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.host.agent.plan.keys import LABEL_EPHEMERAL, DesiredInstance
from veil.host.agent.plan.references import MISSING, in_place
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.model.kube_rules.ephemeral import OF_CONTAINERS, TARGET


def plan_ephemeral(desired: DesiredInstance, container: Obj, plan_of: Callable[[DesiredInstance], InstancePlan]) -> Planned:
    """Returns the container as it should be. Only its author's node has validated it. Raises InvalidInput."""
    plan = plan_of(desired)
    template = dict(desired.spec)
    try:
        alone = {"containers": [{name: container[name] for name in OF_CONTAINERS if name in container}]}
        filled = in_place(template | alone | {"initContainers": [], "volumes": [], "imagePullSecrets": []}, {})
        mounts = container.get("volumeMounts") or ()
        mounted = [volume.name for volume in plan.volumes]
        if MISSING in filled or any(
            mount["name"] not in mounted or mount.keys() & {"subPath", "subPathExpr"} for mount in mounts
        ):
            raise InvalidInput("an ephemeral container can have only whole volumes that another container of the pod mounts")
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise InvalidInput("the ephemeral container is malformed") from error
    template["initContainers"] = [*(template.get("initContainers") or ()), *filled["containers"]]
    planned = plan_of(replace(desired, spec=template)).inits[-1]
    target = next((other.spec.id for other in plan.everything if other.name == container.get(TARGET)), "")
    if container.get(TARGET) and not target:
        raise InvalidInput(
            f"{TARGET}: the pod has no such container", hint=f"name one of {', '.join(other.name for other in plan.everything)}"
        )
    spec = replace(
        planned.spec,
        env={"TERM": "xterm", **planned.spec.env} if container.get("tty") else planned.spec.env,
        shares_in=plan.containers[0].spec.shares_in,
        processes_of="" if plan.host_pid else planned.spec.processes_of or target,
        stdin=bool(container.get("stdin")),
        tty=bool(container.get("tty")),
        labels={**planned.spec.labels, LABEL_EPHEMERAL: "true"},
    )
    return replace(planned, spec=spec)
