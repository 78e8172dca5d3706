"""The node that has a claim's data carries an order out: it runs the hook or stops the programs, and calls the engine."""

import asyncio
import base64
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial

import msgspec

from veil.backups.copies import StoredCopy
from veil.backups.engine import BackupEngine
from veil.backups.secret import ClaimRepository, claim_secret, parse_repository
from veil.backups.slots import NamespaceSlots
from veil.errors import Forbidden, InvalidInput, LimitExceeded
from veil.node.backups.directories import is_empty, note_restore, place_aside, was_replaced
from veil.node.backups.local_claims import LocalClaims
from veil.store.backup_records import BackedClaim
from veil.types import Clock, Obj, ObjectId
from veil.wire.claims import ClaimAddress
from veil.wire.objects import object_id
from veil.wire.peers.backups import (
    ACCESS_MAX_BYTES,
    COPIES_LISTED_MAX,
    TEXT_MAX_CHARS,
    BackupAnswer,
    BackupOrder,
    ListedCopy,
)

Tell = Callable[[str], None]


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

    ``at_once`` copies and restores run at a time. A hook runs in its own container, and so needs no slot.
    """

    def __init__(
        self,
        claims: LocalClaims,
        engine: BackupEngine,
        clock: Clock,
        *,
        owns: Callable[[ObjectId], bool],
        has_directories: bool,
        at_once: int,
    ) -> None:
        self._claims = claims
        self._engine = engine
        self._clock = clock
        self._owns = owns
        self._has_directories = has_directories
        self._slots = NamespaceSlots(at_once)

    async def carry_out(self, order: BackupOrder, tell: Tell) -> BackupAnswer:
        """Returns the result of a job that has succeeded. Raises VeilError, OSError."""
        if not self._has_directories:
            raise Forbidden(
                "it is a Kubernetes cluster, which neither copies nor restores claims",
                hint="use that cluster's own backups, or keep the workload on machines with a nodeSelector",
            )
        try:
            values = msgspec.json.decode(order.access, type=dict[str, str])
        except (msgspec.DecodeError, UnicodeDecodeError):
            raise InvalidInput("the order names no repository") from None
        repository = parse_repository(values, order.claim.namespace, order.name)
        own = self._owns(object_id(order.claim.namespace, ""))
        if order.action == "list":
            listed = _result(order, await self._engine.copies(repository, own=own))
            return msgspec.structs.replace(
                listed, is_empty=await asyncio.to_thread(is_empty, self._claims.directory(order.claim))
            )
        is_restore = order.action == "restore"
        if is_restore:
            await self._claims.require_accepted(order.claim)
        await self._require(order, held=is_restore)
        if order.hook and not is_restore:
            tell("running the hook")
            await self._claims.run_hook(order)
        tell("waiting for its turn")
        async with self._slots.taken(order.claim.namespace, urgent=is_restore):
            await self._require(order, held=is_restore)
            return await (self._restore if is_restore else self._copy)(order, repository, tell, own=own)

    def has_replaced(self, claim: ClaimAddress, job: bytes) -> bool:
        """True if the restore with that ID has put its copy in place."""
        return was_replaced(self._claims.directory(claim), job)

    async def _copy(self, order: BackupOrder, repository: ClaimRepository, tell: Tell, *, own: bool) -> BackupAnswer:
        tell("copying")
        directory, progress = self._claims.directory(order.claim), partial(_tell_bytes, tell, "copying")
        copying = asyncio.ensure_future(
            self._engine.copy(
                repository,
                directory,
                keep=order.keep,
                series=order.claim.uid.hex(),
                size_bytes=order.size_bytes,
                progress=progress,
                own=own,
            )
        )
        await self._claims.while_here(order.claim, copying, held=False)
        made = copying.result()
        return _result(order, made.kept, [note for note in (made.obstacle, made.warning) if note])

    async def _restore(self, order: BackupOrder, repository: ClaimRepository, tell: Tell, *, own: bool) -> BackupAnswer:
        tell("stopping the programs that use the claim")
        await self._claims.stop_users(order.claim)
        tell("fetching the copy")
        directory, progress = self._claims.directory(order.claim), partial(_tell_bytes, tell, "fetching the copy")
        await asyncio.to_thread(note_restore, directory, order.id)
        old = await asyncio.to_thread(place_aside, directory, int(self._clock.now_s() * 1000))
        restoring = asyncio.ensure_future(
            self._engine.restore(
                repository, directory, size_bytes=order.size_bytes, copy_id=order.copy, old=old, progress=progress, own=own
            )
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

    async def _require(self, order: BackupOrder, *, held: bool) -> None:
        await self._claims.require_here(order.claim, held=held)
        if any("dataset" in volume for one in self._claims.users(order.claim) for volume in one.spec.get("volumes") or ()):
            raise Forbidden("a program with a dataset uses the claim, so its data neither leaves the node nor is replaced")


def _tell_bytes(tell: Tell, step: str, done_bytes: int, total_bytes: int) -> None:
    """The steps are tenths, so that a log gets few lines."""
    is_whole = done_bytes >= total_bytes
    tell("checking" if is_whole else f"{step}: {done_bytes * 10 // total_bytes * 10} % of {total_bytes / 2**20:.0f} MiB")


def _result(order: BackupOrder, copies: Sequence[StoredCopy], notes: Sequence[str] = ()) -> BackupAnswer:
    newest = copies[-COPIES_LISTED_MAX:]
    return BackupAnswer(
        done=True,
        copies=tuple(ListedCopy(id=one.id, at_s=max(0, int(one.time_s)), size_bytes=one.size_bytes) for one in newest),
        earlier=tuple(one.id for one in newest if one.series not in ("", order.claim.uid.hex())),
        notes=tuple(one[:TEXT_MAX_CHARS] for one in notes),
    )
