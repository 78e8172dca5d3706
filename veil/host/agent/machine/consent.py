"""Decides what Instances may share with the machine: its network or some of its ports, its processes, their shared memory.

A node's operator gives them to all namespaces by its settings, or to none. An Instance of a namespace that is the operator's
own needs no permission. What is given is a label of the node, so that workloads that need it can select it.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from veil.errors import Forbidden
from veil.host.agent.plan.spec import InstancePlan
from veil.host.runtime.ports import PortMapping
from veil.model.wire.offers import IPC_LABEL, NETWORK_LABEL, PID_LABEL, PORTS_LABEL


@dataclass(frozen=True, slots=True, kw_only=True)
class Consent:
    """Says what this node allows all namespaces. ``ports`` holds for TCP and UDP alike."""

    network: bool = False
    pid: bool = False
    ipc: bool = False
    ports: tuple[range, ...] = ()

    def check(self, plan: InstancePlan) -> None:
        """Raises Forbidden for what the Instance wants of the network and may not have here."""
        if plan.own:
            return
        if plan.host_network and not self.network:
            raise Forbidden(
                "this node allows hostNetwork only for its operator's namespaces",
                hint=(
                    f"select a node that allows it with the label {NETWORK_LABEL}, or ask the operator to set VEIL_HOST_NETWORK"
                ),
            )
        if refused := self._refused(plan.network.ports if plan.network is not None else ()):
            raise Forbidden(
                f"this node does not allow port {refused} for other organisations' namespaces",
                hint=f"select a node that allows it with a label {PORTS_LABEL}…, or ask the operator to set VEIL_HOST_PORTS",
            )

    def check_processes(self, plan: InstancePlan) -> None:
        """Raises Forbidden if the Instance wants the machine's processes or shared memory and may not have them here."""
        for wanted, given, what, label, setting in (
            (plan.host_pid, self.pid, "its processes", PID_LABEL, "VEIL_HOST_PID"),
            (plan.host_ipc, self.ipc, "its processes' shared memory", IPC_LABEL, "VEIL_HOST_IPC"),
        ):
            if wanted and not given and not plan.own:
                raise Forbidden(
                    f"this node shares {what} only with its operator's namespaces",
                    hint=f"select a node that allows it with the label {label}, or ask the operator to set {setting}",
                )

    def is_given(self, plan: InstancePlan) -> bool:
        """True if the Instance may have what it wants of the network."""
        return self._passes(self.check, plan)

    def shows_processes(self, plan: InstancePlan) -> bool:
        """True if the Instance may have what it wants of the machine's processes and shared memory."""
        return self._passes(self.check_processes, plan)

    def _passes(self, check: Callable[[InstancePlan], None], plan: InstancePlan) -> bool:
        try:
            check(plan)
        except Forbidden:
            return False
        return True

    def _refused(self, ports: Iterable[PortMapping]) -> int:
        """Returns the first host port that is not allowed, or 0."""
        return next((port.host_port for port in ports if not self.gives(port.host_port)), 0)

    def gives(self, port: int) -> bool:
        """True if every workload may publish this port."""
        return any(port in given for given in self.ports)
