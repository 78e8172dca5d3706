"""A guest and a year of hours, for tests of what shows them."""

import math
import time
from itertools import pairwise

from veil.api.guests import GUEST
from veil.base.types import LABEL_BORROWER, NamespaceId, Obj, PeerId, rfc3339
from veil.features.usage.period import edges_of
from veil.features.usage.report import rows_of
from veil.model.rollout.instance import new_instance
from veil.model.store.journal.amounts import HOUR_MS, Amounts
from veil.model.store.journal.usage import BORROWED, LENT, UsageMeter


def a_guest(workload: str, borrower: str, namespace: str = "") -> Obj:
    metadata = {"namespace": namespace or borrower, "name": workload, "labels": {LABEL_BORROWER: borrower}}
    status, pod = {"phase": "Running", "ready": True, "node": "berlin"}, {"containers": [{"name": "fit", "image": "torch"}]}
    return new_instance({"metadata": metadata}, 1, 0) | {"kind": GUEST, "status": status, "pod": pod}


class SampleUsage:
    """Implements the API's UsageSource. Each partner holds 2 GiB of memory all the time."""

    def __init__(self, *partners: tuple[str, str]) -> None:
        self._partners = partners or ((LENT, "lab"), (LENT, "city"), (BORROWED, "lab"), (BORROWED, "port"))

    async def report(self, since: str, until: str) -> Obj:
        edges, record = edges_of(since, until, int(time.time()) * 1000), {}
        for number, (side, name) in enumerate(self._partners):
            for step, (start_ms, end_ms) in enumerate(pairwise(edges)):
                held = Amounts(cpu=(3 + 2 * math.sin(step / (2 + number))) / (1 + number), memory=2, disk=10)
                record[UsageMeter(side, PeerId(b""), NamespaceId(b""), name, name), step] = held.times(
                    (end_ms - start_ms) / HOUR_MS
                )
        times = [rfc3339(edge / 1000) for edge in edges]
        missing = [{"node": "lisbon", "countedUntil": times[-2], "message": "it does not answer"}]
        return {"since": times[0], "until": times[-1], "steps": times[:-1], "missing": missing} | rows_of(
            [record], len(edges) - 1, {}
        )
