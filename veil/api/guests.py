"""Lists guests among the Instances, for the lender's people. A guest is another organisation's replica on its machines.

The store keeps guests under a kind of their own, so no controller, status, Service or shell ever finds one. Where the node also
has the Instance, as its coordinator or viewer, the guest only adds its label.
"""

import builtins
from collections.abc import AsyncIterator
from dataclasses import dataclass

from veil.api.kinds import Column, Kind
from veil.base.types import LABEL_BORROWER, Obj
from veil.errors import Forbidden
from veil.model.store.objects import ObjectStore, WatchEvent

GUEST = "GuestInstance"
"""An object of this kind is stored like an Instance, and has the names and images of its containers under ``pod``."""

_INSTANCE = "Instance"
_BORROWER = Column("Borrower", f"label:{LABEL_BORROWER}", description="the organisation of a guest on your machines")


@dataclass(frozen=True, slots=True)
class WithGuests:
    """Reads the store for one caller, and adds the guests if ``sees_guests``."""

    store: ObjectStore
    sees_guests: bool

    def guest(self, namespace: str, name: str) -> Obj | None:
        return self.store.find(GUEST, namespace, name) if self.sees_guests else None

    def find(self, kind: str, namespace: str, name: str) -> Obj | None:
        stored = self.store.find(kind, namespace, name)
        return _joined(stored, self.guest(namespace, name)) if kind == _INSTANCE else stored

    def list(self, kind: str, namespace: str | None = None) -> builtins.list[Obj]:
        stored = self.store.list(kind, namespace)
        guests = self._guests(kind, namespace)
        if not guests:
            return stored
        return [obj for key in sorted({*map(_key, stored + guests)}) if (obj := self.find(kind, *key))]

    def columns(self, kind: Kind, namespace: str | None) -> tuple[Column, ...]:
        """Returns the columns of a table, with the borrower after the narrow ones if the namespace has guests."""
        if not self._guests(kind.stored, namespace):
            return kind.columns
        place = 1 + max(index for index, column in enumerate(kind.columns) if not column.priority)
        return (*kind.columns[:place], _BORROWER, *kind.columns[place:])

    def refuse_guest(self, kind: str, namespace: str, name: str) -> None:
        """Raises Forbidden if the node has this object only as a guest."""
        if kind == _INSTANCE and self.guest(namespace, name) and not self.store.find(kind, namespace, name):
            raise Forbidden(
                f"{name} is a guest: its lender can only read its status, its log and its use",
                hint=f"`veil node evict {name} -n {namespace}` on its node ends it there",
            )

    def watch(self, kind: str, since_rv: int, *also: str) -> AsyncIterator[WatchEvent]:
        """Does what :meth:`veil.model.store.objects.ObjectStore.watch` does."""
        if kind != _INSTANCE or not self.sees_guests:
            return self.store.watch(kind, since_rv, *also)
        return (self._joined_event(event) async for event in self.store.watch(kind, since_rv, GUEST, *also))

    def _guests(self, kind: str, namespace: str | None) -> builtins.list[Obj]:
        return self.store.list(GUEST, namespace) if kind == _INSTANCE and self.sees_guests else []

    def _joined_event(self, event: WatchEvent) -> WatchEvent:
        kind = event.object["kind"]
        key = _key(event.object)
        if kind not in (GUEST, _INSTANCE):
            return event
        other = self.store.find(_INSTANCE if kind == GUEST else GUEST, *key)

        def joined(changed: Obj | None) -> Obj | None:
            return _joined(other, changed) if kind == GUEST else _joined(changed, other)

        after = joined(None if other and event.type == "DELETED" else event.object)
        assert after is not None
        after = after | {"metadata": after["metadata"] | {"resourceVersion": str(event.rv)}}
        return WatchEvent("MODIFIED" if other else event.type, after, event.rv, joined(event.before))


def _joined(instance: Obj | None, guest: Obj | None) -> Obj | None:
    if guest is None:
        return instance
    if instance is None:
        return {name: value for name, value in guest.items() if name != "pod"} | {"kind": _INSTANCE}
    labels = instance["metadata"].get("labels", {}) | {LABEL_BORROWER: guest["metadata"]["labels"][LABEL_BORROWER]}
    return instance | {"metadata": instance["metadata"] | {"labels": labels}}


def _key(obj: Obj) -> tuple[str, str]:
    return obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
