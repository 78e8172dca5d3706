"""A pod agent with the chart's rights, and what a node would see of it."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from tests.kubernetes.given import GivenNamespace, eventually
from tests.unit.features.kubernetes_member.objects.instances import HERE, container, instance_of, workload
from veil.base.types import LogOptions, Obj, ReplicaKey, SystemClock
from veil.features.kubernetes_member.instances.agent import PodAgent
from veil.features.kubernetes_member.instances.starts import PodSetup
from veil.features.kubernetes_member.marks import INSTANCE, OWNER_NAME
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.features.kubernetes_member.network.networks import PodNetworks
from veil.features.kubernetes_member.rights import RIGHTS
from veil.host.agent.grace import Grace
from veil.host.agent.machine.image_pulls import EveryImage, ImagePolicy
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.services.gateway_supervisor import GatewaySupervisor
from veil.model.wire.placement.rounds import InstanceStatus

SERVING = "trap 'exit 0' TERM; while true; do sleep 1 & wait; done"


def shell(script: str, name: str = "main", **fields: Any) -> Obj:
    return container(name, command=["sh", "-c", script], **fields)


def desired(name: str, script: str = SERVING, /, *, generation: int = 1, **template: Any) -> DesiredInstance:
    """Returns an Instance of the operator's own, whose one container runs ``script``."""
    made = workload({"containers": [shell(script)], **template}, name)
    return instance_of(made, generation=generation, replica=0, own=True)


class AgentRig:
    """Holds the present agent, and all that it and its predecessors have said."""

    def __init__(self, given: GivenNamespace, namespace: KubernetesNamespace, directory: Path) -> None:
        self.given = given
        self.namespace = namespace
        self.directory = directory
        self.said: list[tuple[ReplicaKey, InstanceStatus]] = []
        self.gone: list[ReplicaKey] = []
        self.image_policy: ImagePolicy = EveryImage()
        self.agent: PodAgent

    async def start(self) -> None:
        clock = SystemClock()
        self.gateway = GatewaySupervisor(self.directory, clock)
        networks = PodNetworks(self.namespace, self.gateway, clock, settings=HERE.settings)
        self.agent = PodAgent(
            self.namespace,
            clock,
            self.directory / "pods",
            lambda key, status: self.said.append((key, status)),
            setup=PodSetup(surroundings=HERE, networks=networks, image_policy=self.image_policy),
            on_gone=self.gone.append,
        )
        await self.agent.start()

    def want(self, *instances: DesiredInstance, grace: Grace | None = None, **changes: Any) -> None:
        self.agent.set_desired({one.key: replace(one, **changes) for one in instances}, grace=grace)

    async def until(self, one: DesiredInstance, **fields: Any) -> InstanceStatus:
        """Returns the Instance's status once it has these fields."""

        def look() -> InstanceStatus | None:
            status = self.agent.statuses().get(one.key)
            return status if status is not None and all(getattr(status, name) == fields[name] for name in fields) else None

        try:
            found: InstanceStatus = await eventually(f"{one.workload} to have {fields}", look)
        except AssertionError as error:
            error.add_note(f"{self.history(one)}\n{self.given.kubectl('get', 'pods,events')}")
            raise
        return found

    def history(self, one: DesiredInstance) -> list[InstanceStatus]:
        return [status for key, status in self.said if key == one.key]

    def objects(self, kinds: str, one: DesiredInstance | None = None) -> list[Obj]:
        selector = f"--selector={INSTANCE}" + (f"={one.key.text}" if one is not None else "")
        found: list[Obj] = json.loads(self.given.kubectl("get", kinds, selector, "--output=json"))["items"]
        return found

    def pod(self, one: DesiredInstance) -> Obj:
        """Returns the Instance's one pod that is not being deleted."""
        (pod,) = [pod for pod in self.objects("pods", one) if "deletionTimestamp" not in pod["metadata"]]
        return pod

    async def log(self, one: DesiredInstance, **options: Any) -> bytes:
        return b"".join([piece async for piece in self.agent.sessions.logs(one.key, LogOptions(**options))])

    def assert_no_machine_in(self, text: str) -> None:
        machines = [self.given.cluster.control, *self.given.cluster.nodes]
        words = [*(one.name for one in machines[1:]), *(one.wire.address for one in machines), "nodes are", "quota", "containerd"]
        assert not [word for word in words if word in text], text


@asynccontextmanager
async def agent_rig(given: GivenNamespace, namespace: KubernetesNamespace, directory: Path) -> AsyncIterator[AgentRig]:
    sockets = _sockets()
    rules = [right.rule for right in RIGHTS]
    given.apply({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "veil"}, "rules": rules})
    given.kubectl("create", "configmap", OWNER_NAME)
    await namespace.start_driver()
    rig = AgentRig(given, namespace, directory)
    await rig.start()
    try:
        yield rig
        rig.assert_no_machine_in(f"{rig.said} {rig.agent.words()}")
    finally:
        await rig.agent.close()
        await namespace.close()
        # A TLS connection takes some turns of the loop to close, and one that is left fails whichever test collects it.
        await eventually("the connections to close", lambda: _sockets() <= sockets)


def _sockets() -> set[str]:
    found = set()
    for link in Path("/proc/self/fd").iterdir():
        with suppress(FileNotFoundError):
            found.add(str(link.readlink()))
    return {one for one in found if one.startswith("socket:")}
