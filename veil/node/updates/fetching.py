"""A holder fetches the values that its replicas lack: it asks each home node for the keys, and then the committee."""

import asyncio
import logging

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import NamespaceId, PeerId, Secret
from veil.errors import VeilError
from veil.model.manifest.references import values_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.rows import ObjectRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.updates import OBJECT_KEYS, STANDBY_KEYS, KeysDeposit, ObjectKeys, ObjectKeysQuestion
from veil.model.wire.placement.rounds import Renew
from veil.node.homes.committee import CommitteeLink, alive_among
from veil.node.homes.shared_box import open_box
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.forward_references import Duty
from veil.secrecy.placement.log.leaves import key_of

log = logging.getLogger(__name__)

HOME_PATIENCE_S = 60.0
COMMITTEE_PATIENCE_S = 30.0
"""How long a start waits for a value: a home node may be restarting, and a member may still hear the last holder."""

RETRY_S = 15.0
"""The pause between two tries, once no start waits for the value."""


class UpdateFetcher:
    """Has one task for each namespace that lacks a value, so that a slow home node delays no other tenant."""

    def __init__(self, node: CoreParts, link: CommitteeLink) -> None:
        self._node = node
        self._state = node.state
        self._updated = node.replicas.updated_objects
        self._link = link
        self._tasks: dict[NamespaceId, asyncio.Task[None]] = {}

    def patience_s(self, namespace: NamespaceId) -> float:
        """Returns how long a start waits for a value; not at all if no node could give it."""
        if self._homes(namespace):
            return HOME_PATIENCE_S
        return COMMITTEE_PATIENCE_S if self._link.committee() is not None else 0.0

    async def sync(self) -> None:
        """Starts the tasks that are missing. Level-triggered."""
        for namespace in [namespace for namespace, task in self._tasks.items() if task.done()]:
            self._tasks.pop(namespace).result()
        for namespace in {key.namespace_id for key in self._updated.missing_values()} - self._tasks.keys():
            self._tasks[namespace] = asyncio.create_task(self._fetch_all(namespace), name="changed objects")

    async def close(self) -> None:
        await cancel_and_wait(*self._tasks.values())

    def _homes(self, namespace: NamespaceId) -> list[PeerId]:
        homes = self._state.view.access.homes(namespace)
        return [home for home in homes if self._state.acting.among([home])]

    async def _fetch_all(self, namespace: NamespaceId) -> None:
        lacking = {key: rows for key, rows in self._updated.missing_values().items() if key.namespace_id == namespace}
        for record in self._node.replicas.placement.records_of(namespace):
            if isinstance(record.report, Renew) and record.report.status.phase not in ("Succeeded", "Failed"):
                await self._fetch(
                    namespace, encode(ObjectKeysQuestion(record)), lacking.get(key_of(record.report.bound.leaf), [])
                )
        if not self._updated.is_awaited(namespace) and not all(
            self._updated.has(row) for rows in lacking.values() for row in rows
        ):
            await asyncio.sleep(RETRY_S)

    async def _fetch(self, namespace: NamespaceId, question: bytes, rows: list[ObjectRow]) -> None:
        for home in (*self._homes(namespace), None):
            if not (rows := [row for row in rows if not self._updated.has(row)]):
                return
            keys = dict((await self._ask_home(home, question) if home else await self._ask_committee(question)).keys)
            for row in rows:
                await self._open(row, keys)

    async def _open(self, row: ObjectRow, keys: dict[bytes, bytes]) -> None:
        envelope = envelope_of(row)
        if envelope is None or envelope.template not in keys:
            return
        try:
            body = await self._state.contents.template_by(envelope, Secret(keys[envelope.template]))
            await self._updated.keep(row, values_of(envelope.kind, body.spec["template"]))
        except (VeilError, KeyError, TypeError, ValueError, AttributeError) as error:
            log.debug("a changed object cannot be opened: %s", type(error).__name__)
        else:
            self._node.forward.wake(Duty.AGENT)

    async def _ask_home(self, home: PeerId, question: bytes) -> ObjectKeys:
        try:
            return decode(await self._link.ask(home, OBJECT_KEYS, question), ObjectKeys)
        except VeilError as error:
            log.debug("a home node gives no keys to changed objects: %s", error.message)
            return ObjectKeys()

    async def _ask_committee(self, question: bytes) -> ObjectKeys:
        if (committee := self._link.committee()) is None:
            return ObjectKeys()
        members = alive_among(self._link.mesh, committee.members)
        deposits = await asyncio.gather(*(self._ask_member(member, question) for member in members))
        opened = open_box(list(filter(None, deposits)), committee.threshold, ObjectKeys)
        return opened[1] if opened else ObjectKeys()

    async def _ask_member(self, member: PeerId, question: bytes) -> KeysDeposit | None:
        try:
            answer = await self._link.ask(member, STANDBY_KEYS, question)
            return decode(answer, KeysDeposit) if answer else None
        except VeilError as error:
            log.debug("a member gives no share for changed objects: %s", error.message)
            return None
