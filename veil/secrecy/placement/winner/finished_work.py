"""Remembers which workloads that run once on every node have already succeeded on this node.

While a node is away, another node may get the number of its finished replica. When the first node returns, it gets a replica with
a free number, and reports it as succeeded without running it again. Only the node has to remember this, so it works under any
coordinator.
"""

from veil.model.store.journal import Binding
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.placement.log.leaves import leaf_of
from veil.secrecy.placement.ports import ClusterView, CounterTable
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, find_workload

FINISHED = "finished:"

ALREADY_DONE = InstanceStatus(phase="Succeeded", reason="Completed", message="it has already succeeded on this node")


class FinishedWork:
    """Records in the journal, for each template, the round whose replica succeeded here first.

    Its methods raise StorageUnavailable.
    """

    def __init__(self, view: ClusterView, counters: CounterTable) -> None:
        self._view = view
        self._counters = counters

    def has(self, workload: AnchoredWorkload) -> bool:
        """True if the workload is for every node, and its present template has succeeded here."""
        return bool(self._successful_round(workload, workload.generation))

    def note_success(self, binding: Binding) -> None:
        """Notes the first success of a template that is for every node."""
        workload = find_workload(self._view, binding.object_id)
        if workload is None or not workload.envelope.steering.every_node:
            return
        if not self._successful_round(workload, binding.generation):
            self._counters.raise_to(_counter_name(workload, binding.generation), _round_number(binding))

    def is_repeat(self, binding: Binding) -> bool:
        """True if another replica of the binding's template has succeeded here."""
        workload = find_workload(self._view, binding.object_id)
        successful_round = self._successful_round(workload, binding.generation) if workload is not None else 0
        return bool(successful_round) and successful_round != _round_number(binding)

    def _successful_round(self, workload: AnchoredWorkload, generation: int) -> int:
        """Returns the :func:`_round_number` of the template's first success here; 0 if there is none."""
        return self._counters.value(_counter_name(workload, generation)) if workload.envelope.steering.every_node else 0


def _counter_name(workload: AnchoredWorkload, generation: int) -> str:
    return f"{FINISHED}{workload.object_id.hex()}/{workload.envelope.uid.hex()}/{generation}"


def _round_number(binding: Binding) -> int:
    """Returns a positive number that tells the binding's round from others, and fits a counter."""
    return int.from_bytes(leaf_of(binding.leaf).round[:7]) + 1
