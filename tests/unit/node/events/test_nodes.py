"""Events of members: what is worth a note, and where the notes are."""

from tests.unit.node.events.noted import Noted
from veil.base.types import Obj
from veil.node.events.nodes import NodeEvents, describe_change


def status(phase: str = "Active", mesh: str = "alive", **conditions: str) -> Obj:
    """``conditions``: True, False or Unknown, with the reason after a space."""
    entries = []
    for kind, text in conditions.items():
        value, _, reason = text.partition(" ")
        entries.append({"type": kind, "status": value, "reason": reason, "message": ""})
    return {"phase": phase, "mesh": mesh, "conditions": entries}


def reasons(before: Obj, after: Obj) -> list[tuple[str, bool]]:
    return [(one.reason, one.usual) for one in describe_change(before, after)]


def test_what_the_registry_and_the_mesh_say_is_told_once() -> None:
    assert reasons(status(Reachable="True"), status("Gone", "dead", Reachable="False SwimDead")) == [
        ("Gone", False),
        ("Dead", False),
    ]
    assert reasons(status(mesh="dead"), status("Cordoned")) == [("Cordoned", True), ("Alive", True)]
    assert reasons(status(), status(mesh="suspect")) == []


def test_a_condition_is_told_when_it_turns() -> None:
    well, ill = status(DiskFree="True Enough"), status(DiskFree="False DiskShort")
    assert (reasons(well, ill), reasons(ill, well), reasons(ill, ill)) == ([("DiskShort", False)], [("Enough", True)], [])
    assert reasons(status(DiskFree="Unknown Starting"), ill) == [], "what holds at the start is on the node itself"


def test_they_are_kept_where_kubernetes_has_them() -> None:
    noted = Noted()
    events = NodeEvents(noted.store, noted.events)
    node = {"apiVersion": "veil.dev/v1alpha1", "kind": "Node", "metadata": {"name": "node-2", "uid": "2"}, "spec": {}}
    for mesh in ("dead", "alive", "dead"):
        noted.store.put({**node, "status": status(mesh=mesh)})
        events.sync()
    (alive, dead) = sorted(noted.store.list("Event"), key=lambda event: str(event["reason"]))
    assert (alive["type"], alive["reason"], dead["type"], dead["reason"]) == ("Normal", "Alive", "Warning", "Dead")
    assert (dead["metadata"]["namespace"], dead["involvedObject"]["kind"], dead["involvedObject"]["name"]) == (
        "default",
        "Node",
        "node-2",
    )
