"""Warns the writer of a ConfigMap or Secret of the workloads that keep its old value, unlike in Kubernetes."""

from collections.abc import Iterator
from contextlib import suppress

from veil.base.types import Obj
from veil.model.manifest.datasets import datasets_of
from veil.model.manifest.references import references
from veil.model.store.objects import ObjectStore


def unreached_by(changed: Obj, store: ObjectStore) -> Iterator[str]:
    """Yields one warning at most."""
    namespace = changed["metadata"]["namespace"]
    kind_and_name = (changed["kind"], changed["metadata"]["name"])
    names = []
    for workload in store.list("Workload", namespace):
        name = workload["metadata"]["name"]
        template = workload["spec"].get("template") or {}
        with suppress(KeyError, TypeError, AttributeError):  # another member's node may have written any template
            if datasets_of(template) and any(reference[:2] == kind_and_name for reference in references(template)):
                names.append(name)
    if names:
        yield (
            "pods with a dataset keep the old value: "
            f"run `veil rollout restart` for {', '.join(names[:10])}{' and more' if names[10:] else ''}"
        )
