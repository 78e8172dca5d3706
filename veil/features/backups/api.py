"""Adds to the API the routes of a claim's backups and their metrics, and records the rules that annotations ask for."""

from functools import partial
from typing import Protocol

from veil.api.extension import ApiExtension, ObjectRoute, Query, WriteHooks
from veil.api.kinds import CLAIM
from veil.base.types import Clock, Obj
from veil.client.backups import COPIES, RESTORE
from veil.errors import Conflict, InvalidInput
from veil.features.backups.metrics import backup_metrics
from veil.model.manifest.backups import backup_rules
from veil.model.manifest.steering import restoring_of
from veil.model.store.backups.records import RECORD, as_record, rules_name, rules_to_record
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted


class BackupSource(Protocol):
    """Answers about one claim's backups. Each method returns a BackupReport, and raises NotFound for a claim without a rule."""

    def report(self, namespace: str, name: str) -> Obj:
        """Returns what is recorded, and the state of the jobs that this node follows."""
        ...

    async def listed(self, namespace: str, name: str) -> Obj:
        """Returns the report with the repository's backups, or with the recorded ones and a note why."""
        ...

    def copy_now(self, namespace: str, name: str) -> Obj:
        """Starts a backup. Raises Conflict."""
        ...

    async def restore(self, namespace: str, name: str, at: str, *, confirmed: bool = False) -> Obj:
        """Orders a restore of the backup that ``at`` names.

        Raises NotFound, Conflict, InvalidInput, or RestoreNeedsConfirmation unless it is ``confirmed``. Nothing is changed then.
        """
        ...

    async def cancel_restore(self, namespace: str, name: str) -> Obj:
        """Asks the running restore to stop. Its status says in the end whether it was ``cancelled``. Raises Conflict."""
        ...


class RecordWriter(Protocol):
    """Writes records to the chain, and deletes them there."""

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj: ...

    async def delete(self, obj: Obj) -> bool: ...


def backups_api(source: BackupSource, store: FeatureStore, writer: RecordWriter, clock: Clock) -> ApiExtension:
    """Returns the extension."""
    route = partial(ObjectRoute, kind=CLAIM, no_dry_run=_no_dry_run)
    return ApiExtension(
        routes=(
            route(method="GET", subresource=COPIES, answer=partial(_list, source)),
            route(method="POST", subresource=COPIES, answer=partial(_copy, source)),
            route(method="POST", subresource=RESTORE, answer=partial(_restore, source)),
            route(method="DELETE", subresource=RESTORE, answer=partial(_cancel, source)),
        ),
        writes=_RuleWrites(store, writer, clock),
        metrics=lambda: backup_metrics(store, clock.now_s()),
    )


def _no_dry_run() -> InvalidInput:
    return InvalidInput("dryRun: backups and restores have no dry run", hint="`veil backup list` changes nothing")


async def _list(source: BackupSource, namespace: str, name: str, query: Query) -> Obj:
    return await source.listed(namespace, name) if query.get("list") else source.report(namespace, name)


async def _copy(source: BackupSource, namespace: str, name: str, query: Query) -> Obj:
    return source.copy_now(namespace, name)


async def _restore(source: BackupSource, namespace: str, name: str, query: Query) -> Obj:
    if (confirm := query.get("confirm", "false")) not in ("true", "false"):
        raise InvalidInput(f"confirm: {confirm!r} is neither true nor false", hint="write confirm=true, or leave it out")
    return await source.restore(namespace, name, query.get("at", ""), confirmed=confirm == "true")


async def _cancel(source: BackupSource, namespace: str, name: str, query: Query) -> Obj:
    return await source.cancel_restore(namespace, name)


class _RuleWrites(WriteHooks):
    def __init__(self, store: FeatureStore, writer: RecordWriter, clock: Clock) -> None:
        self._store = store
        self._writer = writer
        self._clock = clock

    def before_write(self, new: Obj, live: Obj | None) -> None:
        check_rules(new, live)

    async def after_write(self, new: Obj, live: Obj | None) -> tuple[str, ...]:
        return await record_rules(new, live, self._store, self._writer, self._clock.now_s())


def check_rules(obj: Obj, live: Obj | None) -> None:
    """Raises Conflict if the write would remove a rule that is in use."""
    if live is not None and restoring_of(obj) and backup_rules(live).keys() - backup_rules(obj).keys():
        raise Conflict("a restore is running, and needs the annotation veil.dev/backup", hint="remove it when that has ended")


async def record_rules(obj: Obj, live: Obj | None, store: FeatureStore, writer: RecordWriter, now_s: float) -> tuple[str, ...]:
    """Writes the backup rules of ``obj`` to the chain if they have changed.

    Returns warnings for the client. Raises what the writer raises.
    """
    if (wanted := rules_to_record(obj, live, store, now_s)) is None:
        return ()
    namespace = obj["metadata"]["namespace"]
    name = rules_name(wanted.kind, wanted.name)
    before = store.find(RECORD, namespace, name)
    if wanted.rules or live is not None:  # without a record, another node would renew the rule from its annotations
        store.put(await writer.apply(Admitted.of(as_record(namespace, name, wanted)), before))
    elif before is not None:
        await writer.delete(before)
        store.delete(RECORD, namespace, name)
    rules = backup_rules(obj).values()
    missing = sorted({rule.secret for rule in rules if store.find("Secret", namespace, rule.secret) is None})
    problems = [f"no backups are made: {rule.problem}" for rule in rules if rule.problem]
    return (*problems, *(f"no backups are made until there is a Secret {name} in namespace {namespace}" for name in missing))
