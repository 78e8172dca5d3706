"""Tells the author of a manifest which organisations its Secrets can reach, and which named ones have no node. Pure."""

from collections.abc import Callable, Iterable, Iterator

from veil.base.types import Obj
from veil.model.manifest.references import references
from veil.model.manifest.values.organisations import ANNOTATION, FIELD, named_in, workload_spec

_HOW_TO_LIST = "`veil get nodes -o json` shows each node's operator and organisation"


def _accounts_of(node: Obj) -> set[str]:
    status = node.get("status") or {}
    return {str(status[name]).lower() for name in ("operator", "organisation") if status.get(name)}


def _active(nodes: list[Obj]) -> list[Obj]:
    return [node for node in nodes if (node.get("status") or {}).get("phase") == "Active"]


def unknown_notes(accounts: Iterable[str], nodes: list[Obj]) -> Iterator[str]:
    """Yields a sentence for each account that stands for no Active node."""
    known = set[str]().union(*map(_accounts_of, _active(nodes)))
    yield from (
        f"the organisation {account} has no Active node: {_HOW_TO_LIST}" for account in accounts if account.lower() not in known
    )


def warnings(obj: Obj, namespace: Obj | None, nodes: Callable[[], list[Obj]]) -> Iterator[str]:
    """Yields a warning for each unknown organisation of a valid object, or one if its Secrets can go to any organisation."""
    if accounts := named_in(obj):
        yield from unknown_notes(accounts, nodes())
        return
    template = workload_spec(obj).get("template") if obj["kind"] in ("Workload", "CronJob") else None
    if not template or named_in(namespace) or not any(reference.kind == "Secret" for reference in references(template)):
        return
    active = _active(nodes())
    if active and not set.intersection(*map(_accounts_of, active)):
        yield (
            f"the Secrets of {obj['metadata']['name']} can go to a node of any organisation: name those that you trust in the "
            f"Namespace's spec.{FIELD}, or in the annotation {ANNOTATION} (in a Workload, placement.{FIELD})"
        )
