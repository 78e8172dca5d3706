"""The node that has a claim's data carries an order out: it runs the hook or stops the programs, and calls the engine."""

import asyncio
import base64
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

import msgspec

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.settings.groups import BackupSettings
from veil.base.types import Clock, Obj, ObjectId, PeerId
from veil.errors import Forbidden, InvalidInput, LimitExceeded
from veil.features.backups.messages import ACCESS_MAX_BYTES, COPIES_LISTED_MAX, TEXT_MAX_CHARS, BackupAnswer, BackupOrder
from veil.features.backups.node.directories import note_restore, place_aside, was_replaced
from veil.features.backups.node.local_claims import STOP_WAIT_S, LocalClaims
from veil.features.backups.restic.checked_claims import LocalClaim
from veil.features.backups.restic.engine import BackupEngine
from veil.features.backups.restic.repositories import claim_secret, parse_repository
from veil.features.backups.restic.snapshots import MadeBackup, StoredBackup
from veil.model.store.backups.records import BackedClaim
from veil.model.wire.claims import ClaimAddress, ListedCopy
from veil.model.wire.objects import object_id

ReportStep = Callable[[str], None]


def access_of(secret: Obj, claim: BackedClaim) -> bytes:
    """Returns the Secret as the claim's node gets it: with the claim's password in place of the namespace's key.

    Raises BackupFailed, LimitExceeded.
    """
    values = {key: base64.b64decode(value).decode(errors="replace") for key, value in (secret["spec"].get("data") or {}).items()}
    access = msgspec.json.encode(claim_secret(values, claim.namespace, claim.name))
    if len(access) > ACCESS_MAX_BYTES:
        raise LimitExceeded(f"the Secret is larger than ACCESS_MAX_BYTES={ACCESS_MAX_BYTES}", hint="shorten its certificates")
    return access


class ClaimWork:
    """Does the jobs. ``has_directories`` is false for a Kubernetes cluster, whose volumes the node cannot read.

    Each backup and restore needs one of the node's ``at_once`` slots. A hook runs in its own container, and so needs none.
    """

    def __init__(
        self,
        claims: LocalClaims,
        engine: BackupEngine,
        clock: Clock,
        *,
        owns: Callable[[ObjectId], bool],
        has_directories: bool,
        settings: BackupSettings,
    ) -> None:
        self._claims = claims
        self._engine = engine
        self._clock = clock
        self._owns = owns
        self._has_directories = has_directories
        self._slots = NamespaceSlots(settings.at_once, "the job")
        self._slot_max_s = settings.timeout_s + 3 * STOP_WAIT_S
        """How long a job may hold a slot. It exceeds the limits of a restore's steps, whose errors are more precise."""
        self._copying: dict[asyncio.Task[MadeBackup], str] = {}
        """The running backups, each with its namespace."""

    async def carry_out(self, sender: PeerId, order: BackupOrder, report_step: ReportStep) -> BackupAnswer:
        """Returns the result of a job that has succeeded. Raises VeilError, OSError."""
        if not self._has_directories:
            raise Forbidden(
                "it is a Kubernetes cluster, which neither backs up nor restores claims",
                hint="use that cluster's own backups, or keep the workload on machines with a nodeSelector",
            )
        try:
            values = msgspec.json.decode(order.access, type=dict[str, str])
        except msgspec.DecodeError, UnicodeDecodeError:
            raise InvalidInput("the order names no repository") from None
        repository = parse_repository(values, order.claim.namespace, order.name)
        own = self._owns(object_id(order.claim.namespace, ""))
        if order.action == "list":
            claim = await self._claims.to_list(order.claim, repository, sender)
            listed = _result(order, await self._engine.copies(claim, own=own))
            return msgspec.structs.replace(listed, is_empty=await self._claims.is_empty(order.claim))
        namespace = order.claim.namespace
        is_restore = order.action == "restore"
        check_claim = partial(self._claims.to_work_on, order.claim, repository, held=is_restore)
        await check_claim()
        if is_restore:
            self._make_way(namespace)
        elif order.hook:
            report_step("running the hook")
            await self._claims.run_hook(order)
        answer = None
        while answer is None:  # once more for each restore that a backup gives way to
            report_step("waiting for its turn")
            async with (
                self._slots.hold(namespace, at_most_s=self._slot_max_s, urgent=is_restore),
                self._claims.in_place(order, own=own),
            ):
                answer = await (self._restore if is_restore else self._copy)(order, await check_claim(), report_step, own=own)
        return answer

    def _make_way(self, namespace: str) -> None:
        """Stops the namespace's newest backup if its restore would wait: programs wait for a restore, and backups take long."""
        running = [
            task for task, task_namespace in self._copying.items() if task_namespace == namespace and not task.cancelling()
        ]
        if running and self._slots.would_wait(namespace):
            running[-1].cancel()

    def has_replaced(self, claim: ClaimAddress, job: bytes) -> bool:
        """True if the restore with that ID has put its backup in place."""
        return was_replaced(self._claims.directory(claim), job)

    async def _copy(self, order: BackupOrder, claim: LocalClaim, report_step: ReportStep, *, own: bool) -> BackupAnswer | None:
        """Makes a backup, and returns the answer; None if it was stopped to make way for a restore."""
        report_step("copying")
        progress = partial(_report_bytes, report_step, "copying")
        copying = asyncio.create_task(
            self._engine.copy(
                claim,
                keep=order.keep,
                series=order.claim.uid.hex(),
                size_bytes=order.size_bytes,
                progress=progress,
                own=own,
            )
        )
        self._copying[copying] = order.claim.namespace
        copying.add_done_callback(self._copying.pop)
        await self._claims.while_here(order.claim, copying, held=False)
        if copying.cancelled():
            return None
        made = copying.result()
        return _result(order, made.kept, [note for note in (made.obstacle, made.warning) if note])

    async def _restore(self, order: BackupOrder, claim: LocalClaim, report_step: ReportStep, *, own: bool) -> BackupAnswer:
        report_step("stopping the programs that use the claim")
        await self._claims.stop_users(order.claim)
        report_step("fetching the backup")
        directory = claim.directory
        progress = partial(_report_bytes, report_step, "fetching the backup")
        await asyncio.to_thread(note_restore, directory, order.id)
        old = await asyncio.to_thread(place_aside, directory, int(self._clock.now_s() * 1000))
        restoring = asyncio.ensure_future(
            self._engine.restore(claim, size_bytes=order.size_bytes, copy_id=order.copy, old=old, progress=progress, own=own)
        )
        try:
            await self._claims.while_here(order.claim, restoring, held=True)
        finally:
            with suppress(OSError):  # it stays if it has the data of before
                if old:
                    old.parent.rmdir()
        notes = [f"missing: {what}" for what in restoring.result().missing]
        await self._claims.stop_users(order.claim)  # a container that was prepared meanwhile has the directory of before
        if old:
            notes.append(f"the node keeps the data of before for seven days in claims/{old.parent.name}/{old.name}")
        return _result(order, (), notes)


def _report_bytes(report_step: ReportStep, step: str, done_bytes: int, total_bytes: int) -> None:
    """Reports the progress in steps of a tenth, so that a log gets few lines."""
    is_whole = done_bytes >= total_bytes
    report_step("checking" if is_whole else f"{step}: {done_bytes * 10 // total_bytes * 10} % of {total_bytes / 2**20:.0f} MiB")


def _result(order: BackupOrder, copies: Sequence[StoredBackup], notes: Sequence[str] = ()) -> BackupAnswer:
    newest = copies[-COPIES_LISTED_MAX:]
    return BackupAnswer(
        done=True,
        copies=tuple(
            ListedCopy(id=backup.id, at_s=max(0, int(backup.time_s)), size_bytes=backup.size_bytes) for backup in newest
        ),
        earlier=tuple(backup.id for backup in newest if backup.series not in ("", order.claim.uid.hex())),
        notes=tuple(note[:TEXT_MAX_CHARS] for note in notes),
    )
