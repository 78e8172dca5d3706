"""Decides a Namespace's list of organisations: what its names stand for, and what it gets if its author gives none.

The chain has only accounts, so that a later change of a name gives no organisation a place on the list. An organisation's answer
to `veil found` or `veil join` is the list of its first Namespace: all its machines read that from the chain, also after a
lost disk.
"""

from veil.api.ports import KnownOrganisations
from veil.api.verbs.context import WriteContext
from veil.base.types import Obj
from veil.cluster.channel.remarks import remark
from veil.errors import FieldError, ManifestInvalid, did_you_mean
from veil.model.manifest.values.organisations import ALL, FIELD, named_in
from veil.model.wire.compatibility import WORK_AT_HOME

_PATH = f"spec.{FIELD}"


def with_organisations(context: WriteContext, new: Obj, live: Obj | None) -> Obj:
    """Returns ``new``, which no schema has checked yet, with a list of accounts or without a list. Raises ManifestInvalid."""
    if not _has_namespace_spec(new):
        return new
    name = new["metadata"].get("name")
    listed = _spec_of(new).get(FIELD)
    if listed == [ALL] and ALL not in context.known_organisations().accounts:
        return _with_list(new, [])
    if listed and isinstance(listed, list) and all(isinstance(entry, str) for entry in listed):
        return _with_list(new, _accounts(listed, context.known_organisations()))
    if listed is not None:
        return new  # the schema refuses it
    if live is None:
        return _with_inherited_list(context, new)
    if named_in(live):
        remark(f"without {_PATH}, every organisation may run the workloads of {name} and read their Secrets")
    return new


def with_kept_organisations(context: WriteContext, new: Obj, live: Obj) -> Obj:
    """Returns the body of an update with the list of ``live``, if it has none. Kubernetes' typed clients drop the field."""
    if not _has_namespace_spec(new) or FIELD in _spec_of(new) or not named_in(live) or not context.writer.has(WORK_AT_HOME):
        return new
    remark(f"{_PATH} stays as it is: set it to [{ALL}] to let every organisation run the workloads")
    return _with_list(new, named_in(live))


def _has_namespace_spec(obj: Obj) -> bool:
    """False for another kind, and for a spec that the schema refuses. A missing spec is an empty one."""
    return obj["kind"] == "Namespace" and isinstance(obj.get("spec"), dict | None)


def _spec_of(namespace: Obj) -> Obj:
    return namespace.get("spec") or {}


def _with_inherited_list(context: WriteContext, new: Obj) -> Obj:
    known = context.known_organisations()
    if not known.trusted:
        return new
    if context.writer.has(WORK_AT_HOME):
        return _with_list(new, list(known.trusted))
    remark(
        f"every organisation may run the workloads of {new['metadata'].get('name')}: a new namespace inherits {_PATH} from "
        f"{known.first_namespace} only after `veil policy set --least-version {WORK_AT_HOME.version}`"
    )
    return new


def _accounts(listed: list[str], known: KnownOrganisations) -> list[str]:
    accounts = []
    for entry in listed:
        if entry == ALL and ALL in known.accounts:
            hint = "give that organisation's account, or remove the list for every organisation"
            raise ManifestInvalid([FieldError(_PATH, f"an organisation is named {ALL}, so the word is ambiguous")], hint=hint)
        if entry == ALL:
            raise ManifestInvalid([FieldError(_PATH, f"{ALL} cannot stand beside other entries")], hint="take out one of them")
        if entry in known.accounts or entry.startswith("0x"):
            accounts.append(known.accounts.get(entry, entry))
        else:
            hint = f"{did_you_mean(entry, known.accounts)}`veil organisation list` shows the names"
            raise ManifestInvalid([FieldError(_PATH, f"there is no organisation {entry!r}")], hint=hint)
    return list(dict.fromkeys(accounts))


def _with_list(namespace: Obj, accounts: list[str]) -> Obj:
    spec = {field: value for field, value in _spec_of(namespace).items() if field != FIELD}
    return {**namespace, "spec": spec | ({FIELD: accounts} if accounts else {})}
