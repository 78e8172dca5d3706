"""The API records the rules for backups that annotations ask for, and asks a source for everything else about backups."""

from typing import Protocol

from veil.api.ports import ObjectWriter
from veil.base.types import Obj
from veil.errors import Conflict
from veil.model.manifest.backups import backup_rules
from veil.model.manifest.steering import restoring_of
from veil.model.store.backups.records import RECORD, as_record, rules_name, rules_to_record
from veil.model.store.objects import ObjectStore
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


def check_rules(obj: Obj, live: Obj | None) -> None:
    """Raises Conflict if the write would remove a rule that is in use."""
    if live is not None and restoring_of(obj) and backup_rules(live).keys() - backup_rules(obj).keys():
        raise Conflict("a restore is running, and needs the annotation veil.dev/backup", hint="remove it when that has ended")


async def record_rules(obj: Obj, live: Obj | None, store: ObjectStore, writer: ObjectWriter, now_s: float) -> tuple[str, ...]:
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
