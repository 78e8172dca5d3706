"""The node that has the annotations of a claim or StatefulSet writes their record again when that was deleted."""

from collections.abc import Awaitable, Callable

from veil.base.types import Clock, Obj
from veil.model.manifest.backups import backup_rules
from veil.model.manifest.claims import is_terminating
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.store.backups.records import as_record, rules_name, rules_to_renew
from veil.node.ports.store import FeatureStore
from veil.node.records.batch import reconcile_each
from veil.secrecy.objects.canonical import Admitted

RENEWAL_S = 15.0


async def renew_rules(store: FeatureStore, clock: Clock, apply: Callable[[Admitted, Obj | None], Awaitable[Obj]]) -> None:
    """Writes the missing records. ``apply`` writes to the chain, and refuses a record that is there already."""

    async def renew(owner: Obj) -> None:
        if (rules := rules_to_renew(owner, store, clock.now_s())) is not None:
            await apply(Admitted.of(as_record(owner["metadata"]["namespace"], rules_name(rules.kind, rules.name), rules)), None)

    owners = [obj for kind in (CLAIM, "Workload") for obj in store.grouped(kind, _has_rules).of(True)]
    await reconcile_each(owners, renew, for_what="the rule for its backups")


def _has_rules(obj: Obj) -> bool:
    return bool(backup_rules(obj)) and not is_terminating(obj)
