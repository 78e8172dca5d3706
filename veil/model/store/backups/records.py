"""Stores the rules and the state of backups in ConfigMaps, called *records*, so that all home nodes agree on them.

A ConfigMap is sealed to the home nodes, and outlives every single node. Users write rules as annotations of a claim or a
StatefulSet. A rule has to outlive these, so the node that receives the write copies the object's rules into one record. Each
claim has another record for its backups, its last failure and its restore. No template names a record, so a change restarts
nothing.
"""

import hashlib
import uuid
from collections.abc import Iterator
from dataclasses import dataclass

import msgspec
from msgspec import Struct

from veil.base.types import Obj, metadata_of, rfc3339
from veil.model.manifest.backups import BackupRule, backup_rules
from veil.model.manifest.claims import address_of, place_of_claim
from veil.model.manifest.kubernetes.volume_claims import KIND as CLAIM
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.steering import restoring_of
from veil.model.store.readers import ObjectReader
from veil.model.wire.claims import ClaimAddress, ListedCopy, address_at

RECORD = "ConfigMap"
RULES_PREFIX = "veil-backup-rules-"
STATE_PREFIX = "veil-backup-state-"
_KEY = "record.json"


class OwnerRules(Struct, frozen=True, kw_only=True, rename="camel"):
    """Holds the rules of one claim or StatefulSet, by volume. Without any, it says that the annotations were removed."""

    kind: str
    name: str
    uid: str
    since_s: int
    rules: dict[str, BackupRule]


class RestoreOrder(Struct, frozen=True, kw_only=True, rename="camel"):
    """Says which backups are to become the data of a claim, and of the claims that have to move with it."""

    id: str
    copies: dict[str, ListedCopy]
    """The backup to restore, by the name of its claim."""
    since_s: int
    place: str
    """Where the data was when the user asked."""
    moves: bool
    """True if that node was gone."""
    phase: str = "Restoring"
    """Restoring, then Restored or Failed."""
    released: bool = False
    """True once programs may start again."""
    message: str = ""
    notes: tuple[str, ...] = ()
    unwanted: bool = False
    """True once the user has asked to cancel it."""
    cancelled: bool = False
    """True if it has Failed for that reason, and left the data as it was."""


class BackupState(Struct, frozen=True, kw_only=True, rename="camel"):
    """Holds what has happened to one claim's backups."""

    claim: str
    uid: str
    """The claim's :attr:`BackedClaim.uid`. The state does not apply to a claim of the same name with other data."""
    copies: tuple[ListedCopy, ...] = ()
    earlier: tuple[str, ...] | None = None
    """The IDs of the backups that were made of an earlier claim of that name; None if the claim's node did not say."""
    copied_s: int = 0
    """When the last backup began, by the home node's clock. The schedule does not depend on the clock of the data's node."""
    failure: str = ""
    failed_s: int = 0
    failing: bool = False
    """True if no backup has succeeded since the failure."""
    restore: RestoreOrder | None = None

    @property
    def is_restoring(self) -> bool:
        return self.restore is not None and not self.restore.released


@dataclass(frozen=True, slots=True, kw_only=True)
class BackedClaim:
    """Holds a stored claim with its backup rule: its own, or that of its StatefulSet's claim template."""

    stored: Obj
    rule: BackupRule
    since_s: int

    @property
    def name(self) -> str:
        return str(self.stored["metadata"]["name"])

    @property
    def namespace(self) -> str:
        return str(self.stored["metadata"]["namespace"])

    @property
    def uid(self) -> str:
        """Returns the uid that its directory was made for: a claim that gets this directory goes on with the same backups."""
        return str(uuid.UUID(bytes=self.address.uid))

    @property
    def place(self) -> str:
        return place_of_claim(self.stored)

    @property
    def is_held(self) -> bool:
        """True if the chain forbids programs to start on it, for a restore."""
        return bool(restoring_of(self.stored))

    @property
    def address(self) -> ClaimAddress:
        return address_of(self.stored)


def is_record(config_map: Obj) -> bool:
    """True if the ConfigMap holds rules or a state."""
    return bool(config_map["metadata"]["name"].startswith((RULES_PREFIX, STATE_PREFIX)))


def rules_name(kind: str, name: str) -> str:
    return RULES_PREFIX + _digest(f"{kind}/{name}")


def state_name(claim: str) -> str:
    return STATE_PREFIX + _digest(claim)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:24]


def as_record(namespace: str, name: str, content: Struct) -> Obj:
    """Returns the ConfigMap that holds ``content``."""
    spec = {"data": {_KEY: msgspec.json.encode(content).decode()}}
    return {"apiVersion": API_VERSION, "kind": RECORD, "metadata": {"name": name, "namespace": namespace}, "spec": spec}


def _text(record: Obj | None) -> str:
    return str((((record or {}).get("spec") or {}).get("data") or {}).get(_KEY, ""))


def rules_in(record: Obj | None) -> OwnerRules | None:
    """Returns the rules in a record; None if it is missing, sealed to other nodes, or of another form."""
    try:
        return msgspec.json.decode(_text(record), type=OwnerRules)
    except msgspec.DecodeError:
        return None


def state_in(record: Obj | None) -> BackupState | None:
    """Returns the state in a record; None if it is missing, sealed to other nodes, or of another form."""
    try:
        return msgspec.json.decode(_text(record), type=BackupState)
    except msgspec.DecodeError:
        return None


def state_of(claim: BackedClaim, store: ObjectReader) -> BackupState:
    state = state_in(store.find(RECORD, claim.namespace, state_name(claim.name)))
    return state if state is not None and state.uid == claim.uid else BackupState(claim=claim.name, uid=claim.uid)


def rules_to_record(obj: Obj, live: Obj | None, store: ObjectReader, now_s: float) -> OwnerRules | None:
    """Returns the record to store when ``obj`` replaces ``live``; None if the stored record stays as it is.

    The result has no rules if the annotations were removed. A write that leaves this node's annotations alone does not replace
    recorded rules, because another node may have received newer ones.
    """
    rules = backup_rules(obj)
    live_rules = backup_rules(live) if live else {}
    metadata = metadata_of(obj)
    record = store.find(RECORD, metadata.get("namespace", ""), rules_name(obj["kind"], metadata["name"]))
    if not rules and not live_rules and (live is not None or record is None):
        return None
    if rules == live_rules and record is not None and not record.get("spec"):  # it is sealed to other nodes
        return None
    recorded = rules_in(record)
    recorded = recorded if recorded is not None and recorded.uid == _owner_uid(obj) else None
    if recorded is not None and (rules == recorded.rules or (rules == live_rules and recorded.rules)):
        return None
    since_s = recorded.since_s if recorded and recorded.rules else int(now_s)
    return OwnerRules(kind=obj["kind"], name=metadata["name"], uid=_owner_uid(obj), since_s=since_s, rules=rules)


def rules_to_renew(obj: Obj, store: ObjectReader, now_s: float) -> OwnerRules | None:
    """Returns the rules of this node's annotations if their record is gone. A record that differs may be newer, and stays."""
    is_gone = store.find(RECORD, obj["metadata"]["namespace"], rules_name(obj["kind"], obj["metadata"]["name"])) is None
    return rules_to_record(obj, obj, store, now_s) if is_gone else None


def _owner_uid(obj: Obj) -> str:
    """Returns the uid that rules belong to. For a claim it is its directory's, so that `veil undelete` brings both back."""
    return str(uuid.UUID(bytes=address_of(obj).uid) if obj["kind"] == CLAIM else obj["metadata"]["uid"])


def backed_claims(store: ObjectReader, namespace: str = "") -> Iterator[BackedClaim]:
    """Yields the claims that have a rule which this node can read, of one namespace or of all."""
    return filter(None, (_with_rule(claim, store) for claim in store.list(CLAIM, namespace or None)))


def backed_claim(store: ObjectReader, namespace: str, name: str) -> BackedClaim | None:
    claim = store.find(CLAIM, namespace, name)
    return _with_rule(claim, store) if claim is not None else None


def _with_rule(claim: Obj, store: ObjectReader) -> BackedClaim | None:
    for record, volume in records_for(claim, store):
        return BackedClaim(stored=claim, rule=record.rules[volume], since_s=record.since_s)
    return None


def records_for(claim: Obj, store: ObjectReader) -> Iterator[tuple[OwnerRules, str]]:
    """Yields the records with a rule for the claim, and its key in them: first its own, then that of its StatefulSet.

    A StatefulSet's record still applies after its deletion, until another StatefulSet of that name is written.
    """
    namespace = claim["metadata"]["namespace"]
    name = claim["metadata"]["name"]
    own = rules_in(store.find(RECORD, namespace, rules_name(CLAIM, name)))
    if own is not None and "" in own.rules and own.uid in (claim["metadata"].get("uid"), _owner_uid(claim)):
        yield own, ""
    yield from template_records(store, namespace, name)


def template_records(store: ObjectReader, namespace: str, name: str) -> Iterator[tuple[OwnerRules, str]]:
    """Yields the records of StatefulSets that have a rule for a claim of that name, and its key in them."""
    # Such a claim is named VOLUME-STATEFULSET-REPLICA, and the volume's name may end at any dash.
    dashes = [index for index, character in enumerate(name) if character == "-"]
    for volume_chars in dashes:
        address = address_at(namespace, name, (bytes(16), volume_chars))
        if not address.volume:
            continue
        record = rules_in(store.find(RECORD, namespace, rules_name("Workload", address.owner)))
        if record is not None and address.volume in record.rules:
            yield record, address.volume


def backup_status(claim: BackedClaim, state: BackupState) -> Obj:
    """Returns what a claim's status says of its backups."""
    status: Obj = {"every": claim.rule.every, "keep": claim.rule.keep, "copies": len(state.copies)}
    if state.copies:
        status["newestCopyTime"] = rfc3339(state.copies[-1].at_s)
    if claim.rule.problem:
        status["lastFailure"] = {"time": rfc3339(claim.since_s), "message": claim.rule.problem}
    elif state.failure:
        status["lastFailure"] = {"time": rfc3339(state.failed_s), "message": state.failure}
    status["failing"] = state.failing or bool(claim.rule.problem)
    if (order := state.restore) is not None:
        copies = {name: {"id": backup.id, "time": rfc3339(backup.at_s)} for name, backup in order.copies.items()}
        phase = order.phase if order.released else "Restoring"
        status["restore"] = {"id": order.id, "phase": phase, "copies": copies, "message": order.message, "notes": [*order.notes]}
        status["restore"]["cancelled"] = order.cancelled
    return status
