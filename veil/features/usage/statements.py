"""Reports to a borrower what it has held on this machine, and nothing of any other organisation."""

import heapq
from collections.abc import Callable
from functools import partial
from itertools import chain, pairwise

from veil.base.types import PeerId
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import Forbidden
from veil.features.usage.lent import LentHours
from veil.features.usage.messages import StatementLine, StatementQuestion, UsageStatement
from veil.model.store.journal.usage import LENT, UsageMeter
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import decode, encode
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import UsageTables

CHANGES_MAX = 512
"""A statement ends after so many changes of the borrower's load."""

_MeterFilter = Callable[[UsageMeter], bool]


class LenderStatements:
    def __init__(self, node: FeaturePorts, lent: LentHours) -> None:
        self._projection = node.projection
        self._access = node.view.access
        self._record = node.granted(UsageTables).meters
        self._lent = lent
        self.serve = CheckedHandler(self._check, self._answer)

    async def _check(self, sender: PeerId, payload: bytes) -> tuple[StatementQuestion, _MeterFilter]:
        """Returns the question, and which meters the sender may read. Raises Forbidden, WireInvalid."""
        question = decode(payload, StatementQuestion)
        asker = self._projection.members().get(sender)
        if asker is None or asker.confirmed_operator is None:
            raise Forbidden("only a member's organisation gets its hours")
        return question, partial(self._is_for, asker)

    async def _answer(self, request: tuple[StatementQuestion, _MeterFilter]) -> bytes:
        """Raises StorageUnavailable if the hours cannot be counted."""
        question, is_readable = request
        if self._lent.counted_ms < question.until_ms:
            self._lent.count()
        since_ms = question.since_ms
        until_ms = max(question.since_ms, min(question.until_ms, self._lent.counted_ms))
        meters = {number: meter for number, meter in self._record.meters(since_ms, until_ms).items() if is_readable(meter)}
        changes = {number: self._record.changes_ms(number, since_ms, CHANGES_MAX) for number in meters}
        earliest = heapq.nsmallest(CHANGES_MAX, chain(*changes.values()))
        end_ms = min(until_ms, earliest[-1]) if len(earliest) == CHANGES_MAX else until_ms
        lines = []
        for number, meter in meters.items():
            edges = [since_ms, *(at_ms for at_ms in changes[number] if at_ms < end_ms), end_ms]
            for (first_ms, last_ms), hours in zip(pairwise(edges), self._record.hours(number, edges), strict=True):
                if any(hours):
                    lines.append(StatementLine(meter.namespace, first_ms, last_ms, hours.pack()))
        return encode(UsageStatement(lines=tuple(lines), until_ms=end_ms, has_more=end_ms < until_ms))

    def _is_for(self, asker: NodeRow, meter: UsageMeter) -> bool:
        if meter.side != LENT or meter.partner != asker.organisation:
            return False
        return meter.partner == self._access.common_account(asker.operator) or self._access.is_own(asker.peer, meter.namespace)
