"""Serves what users ask of an Instance that runs as a pod: its output, a command, a connection, a restart."""

import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from dataclasses import replace
from functools import partial

from veil.base.types import Clock, LogOptions, Obj, ReplicaKey
from veil.errors import ContainerFailed, InvalidInput, NotFound
from veil.features.kubernetes_member.instances.logs import PodLog, whole_seconds
from veil.features.kubernetes_member.instances.streams import PodCommand, PodConnection, without_details
from veil.features.kubernetes_member.instances.workloads import InstanceWorkloads
from veil.features.kubernetes_member.kinds import PODS
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.host.agent.assignments import Assignments
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.restarts import RestartRequests
from veil.host.runtime.ports import ExecSession
from veil.model.manifest.sidecars import lasting


class PodSessions:
    """Implements :class:`veil.host.agent.ports.SessionSource`. It calls ``wake`` with an Instance that is to restart.

    Only containers that the template names can be reached: a cluster may add others to a pod.
    """

    def __init__(
        self,
        namespace: KubernetesNamespace,
        workloads: InstanceWorkloads,
        assignments: Assignments,
        clock: Clock,
        *,
        restart_requests: RestartRequests,
        wake: Callable[[ReplicaKey], None],
    ) -> None:
        self._namespace = namespace
        self._workloads = workloads
        self._assignments = assignments
        self._clock = clock
        self._restart_requests = restart_requests
        self._wake = wake

    async def logs(self, key: ReplicaKey, options: LogOptions) -> AsyncIterator[bytes]:
        """Yields what a container wrote, both streams in one. Raises NotFound, InvalidInput."""
        desired = self._assignments.find(key)
        names = sorted(
            str(container["name"]) for kind in ("containers", "initContainers") for container in desired.spec.get(kind) or ()
        )
        if not (name := options.container or _only_container(desired)):
            raise _which_of(names)
        if name not in names:
            raise NotFound(f"no logs of container {name} on its node", hint="the container has another name")
        view = partial(self._workloads.of, key)
        alive = partial(self._assignments.goes_on, key)
        pod_log = PodLog(self._read_log, self._clock, replace(options, container=name), view=view, alive=alive)
        async with contextlib.aclosing(pod_log.pieces()) as pieces:
            async for piece in pieces:
                yield piece

    async def _read_log(self, pod: str, options: LogOptions) -> AsyncGenerator[bytes]:
        with without_details(NotFound("the log cannot be read on its node now", hint="try again; `veil why` shows its state")):
            async for piece in self._namespace.client.logs(
                PODS,
                pod,
                self._namespace.name,
                container=options.container,
                follow=options.follow,
                tail_lines=options.tail_lines,
                since_s=whole_seconds(options.since_s),
                timestamps=True,
                previous=options.previous,
            ):
                yield piece

    async def open_exec(self, key: ReplicaKey, container: str, command: Sequence[str], *, tty: bool) -> ExecSession:
        """Starts a command in a container; its name may be left out when there is one beside sidecars.

        Raises NotFound, InvalidInput, ContainerFailed.
        """
        desired = self._assignments.find(key)
        names = sorted(str(declared["name"]) for declared in lasting(desired.spec))
        name = container or _only_container(desired)
        if name not in names:
            raise _which_of(names)
        return await PodCommand.open(self._namespace.config, self._pod_of(key, name), name, command, tty=tty)

    async def add_ephemeral(self, key: ReplicaKey, container: Obj) -> None:
        raise InvalidInput("a Kubernetes member starts no ephemeral container", hint="use `kubectl exec`, or --copy-to")

    async def attach(self, key: ReplicaKey, container: str) -> ExecSession:
        raise InvalidInput("the container has no input", hint="`kubectl exec -it POD -- sh` opens a shell in the pod")

    def restart(self, key: ReplicaKey, *, grace_s: float | None = None) -> ExecSession:
        """Ends the Instance and starts it again in a new pod.

        The returned session ends when the old pod has ended. Raises NotFound.
        """
        self._assignments.find(key)
        self._wake(key)
        return self._restart_requests.want(key, grace_s)

    async def open_port(self, key: ReplicaKey, port: int) -> ExecSession:
        """Returns a connection to a TCP port of the Instance. Raises NotFound, ContainerFailed."""
        self._assignments.find(key)
        return await PodConnection.open(self._namespace.config, self._pod_of(key, ""), port)

    def _pod_of(self, key: ReplicaKey, container: str) -> str:
        """Returns the newest pod in which this container runs, or any container. Raises ContainerFailed."""
        pods = [
            pod
            for pod in self._workloads.of(key).pods
            if pod.silent_since_s is None
            and any(state.running and container in ("", name) for name, state in pod.containers.items())
        ]
        if not pods:
            raise ContainerFailed("the container does not run", hint="`veil why` says what it waits for")
        return max(pods, key=lambda pod: (pod.is_live, pod.created_s)).name


def _only_container(desired: DesiredInstance) -> str:
    """Returns the container's name if the template has only one besides init containers; else empty."""
    containers = list(desired.spec.get("containers") or ())
    return str(containers[0]["name"]) if len(containers) == 1 else ""


def _which_of(names: Sequence[str]) -> InvalidInput:
    return InvalidInput(f"the Pod has several containers: {', '.join(names)}", hint="name one with --container")
