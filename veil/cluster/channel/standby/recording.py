"""Brings the changes of a standstill to the chain when blocks come again, and ends the writer's task."""

import asyncio
import logging
from collections.abc import Iterable
from contextlib import suppress
from functools import partial

from veil.base.types import NamespaceId
from veil.cluster.channel.drafting import is_recorded
from veil.cluster.channel.ledger import Ledger
from veil.cluster.channel.settling import SETTLED_AT_ONCE, Settling
from veil.cluster.channel.standby.joining import Joining
from veil.cluster.channel.standby.own_homes import OwnHomes
from veil.cluster.channel.standby.signing import UpdateSigning
from veil.cluster.channel.standby.writer import NamespaceWriter
from veil.cluster.channel.state import ChannelState
from veil.errors import ChainStands, DeadlineExceeded, MeshUnavailable, VeilError
from veil.model.wire.channel import EVERY_BLOCK, Row

log = logging.getLogger(__name__)

READ_WITHIN_S = 5.0
"""How long a pass waits to read what it has recorded. Otherwise the next pass closes the ledger."""


class Recording:
    """Records an open ledger at its writer, or at the next writer if that one has left the owner: its *heir*.

    A closed ledger has something to record only after a reorganisation, or if nodes of 0.9.0 have written it.
    """

    def __init__(
        self,
        *,
        state: ChannelState,
        homes: OwnHomes,
        joining: Joining,
        writer: NamespaceWriter,
        settling: Settling,
        signing: UpdateSigning,
    ) -> None:
        self._projection = state.projection
        self._members = state.members
        self._ledgers = state.ledgers
        self._homes = homes
        self._joining = joining
        self._writer = writer
        self._settling = settling
        self._signing = signing

    def unrecorded(self, ledger: Ledger) -> list[Row]:
        """Returns the rows from a standstill that the chain lacks. If the channel has left standby since, only the deletions."""
        if not self._members.generation(ledger.namespace):
            return []
        is_standby = self._members.is_standby
        rows = [row for row in ledger.rows.values() if is_standby or row.template_block == EVERY_BLOCK]
        return [row for row in rows if not is_recorded(row, self._projection)]

    async def sync(self) -> None:
        """Records and closes the ledgers that are this node's task. The next call repeats what fails."""
        namespaces = [ledger.namespace for ledger in self._ledgers.all()]
        namespaces = [namespace for namespace in namespaces if await self._is_own_task(namespace)]
        rows = [row for namespace in namespaces for row in self.unrecorded(self._ledgers.of(namespace))]
        waiting = iter(sorted(rows, key=lambda row: not row.envelope))  # deletions last
        await asyncio.gather(*(self._record(waiting) for _ in range(min(len(rows), SETTLED_AT_ONCE))))
        with suppress(DeadlineExceeded):
            await self._projection.wait_until(lambda: all(is_recorded(row, self._projection) for row in rows), READ_WITHIN_S)
        if self._members.is_standby:
            for namespace in namespaces:
                await self._writer.close(namespace)
            await self._end_strays()

    async def _is_own_task(self, namespace: NamespaceId) -> bool:
        """True if this node has to record the ledger. It then has all of an open one."""
        own = self._members.own
        opener = self._homes.opener(namespace) if self._members.is_standby else None
        if opener is None:
            may_record = partial(self._homes.may_record, namespace)
            return bool(self.unrecorded(self._ledgers.of(namespace))) and self._members.settler(namespace, may_record) == own
        has_left = opener not in self._homes.present_and_former(namespace)
        if (self._homes.present(namespace)[:1] if has_left else (opener,)) != (own,):
            return False
        try:
            await self._joining.join(namespace)
            if self._homes.opener(namespace) != own or not self._homes.is_current(namespace):
                await self._joining.recover(namespace)
        except MeshUnavailable as error:
            log.warning("the changes of 0x%s are not on the chain yet: %s", namespace.hex(), error.message)
            return False
        return self._homes.opener(namespace) == own

    async def _end_strays(self) -> None:
        """Supersedes ledgers that others hold and this node refuses, such as one that a writer opened just before it left.

        While the writer's own copy is closed they have no acknowledged change, but removals would wait for them. Any member
        can cause this, so it leaves the newest block's series alone: a restored writer has to get above all of that.
        """
        for namespace in sorted(self._ledgers.refused):
            head = self._ledgers.of(namespace).head
            is_writer = self._homes.present(namespace)[:1] == (self._members.own,) and self._homes.is_current(namespace)
            if is_writer and self._homes.opener(namespace) is None and (head is None or head.update.block < self._members.block):
                self._ledgers.refused.discard(namespace)
                await self._signing.supersede(namespace, is_open=False, series=self._members.block - 1)

    async def _record(self, rows: Iterable[Row]) -> None:
        for row in rows:
            try:
                await self._settling.record(row)
            except ChainStands:
                return
            except VeilError as error:
                log.warning("object 0x%s is not on the chain yet: %s", row.object_id.hex(), error.message)
