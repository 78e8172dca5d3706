"""The administrator of keys can publish any epoch. `veil key show` and `veil doctor` say when it only looks jointly made."""

import json
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import MagicMock, patch

import pytest
from msgspec import structs

from tests.unit.node.epochs.published import others, published
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order, signed
from veil import __version__
from veil.base.types import Address, ClusterId, Epoch, Obj
from veil.cli.main import run
from veil.cluster.mesh.blobs import BlobStore
from veil.model.store.rows import EpochRow, NodeRow
from veil.model.wire.codec import encode
from veil.model.wire.dealers import joint_trust, origin_fields
from veil.secrecy.objects.agreed import key_epoch
from veil.secrecy.objects.nodes import node_object

CLUSTER = ClusterId(bytes(32))
DEALERS = in_order()
JOINT, _ = signed(drafted(others(), DEALERS), DEALERS, CLUSTER)
INDEPENDENT = [
    NodeRow(peer=one.peer_id, operator=Address(f"0x{name}"), status="Active", proven=True, name=name)
    for name, one in zip("abc", DEALERS, strict=True)
]
REGISTRIES = {
    "independent": INDEPENDENT,
    "a stranger": INDEPENDENT[:2],
    "one organisation with two accounts": [*INDEPENDENT[:2], replace(INDEPENDENT[2], origin=INDEPENDENT[0].operator)],
}
each_registry = pytest.mark.parametrize("registry", REGISTRIES)


@each_registry
def test_key_show_vouches_only_for_members_of_different_organisations(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], registry: str
) -> None:
    projection = MagicMock()
    projection.members.return_value = {row.peer: row for row in REGISTRIES[registry]}
    projection.epochs.return_value = [
        EpochRow(epoch=Epoch(1), digest=BlobStore(tmp_path / "blobs").put(encode(JOINT)), active=True)
    ]
    with patch("veil.cli.registry.key.registry_read", return_value=nullcontext((SimpleNamespace(cluster=CLUSTER), projection))):
        assert run(["key", "show", "1", "-o", "json", "--dir", str(tmp_path)]) == 0
    out, err = capsys.readouterr()
    is_sound = registry == "independent"
    assert (json.loads(out)["trust"] == joint_trust(16), "warning" not in err) == (is_sound, is_sound)


def doctor(capsys: pytest.CaptureFixture[str], rows: Sequence[NodeRow], *epochs: Obj) -> dict[str, Obj]:
    """Returns the checks of the first node, which works with the joint epoch."""
    active = key_epoch(1, "Active", JOINT)
    nodes = [node_object(row, None, None, own=False, cluster=CLUSTER) for row in rows]
    nodes[0]["status"] |= {
        "conditions": [{"type": "Registered", "status": "True"}],
        "keyEpoch": active["spec"] | {"committee": 3},
    }
    client = MagicMock()
    client.version.return_value = {"gitVersion": f"v1-{__version__}"}
    client.send.return_value.get.return_value = None  # the overview names no members' chain
    client.list.side_effect = lambda resource: {"items": nodes if resource.kind == "Node" else [active, *epochs]}
    with (
        patch("veil.client.blocking.BlockingClient", return_value=nullcontext(client)),
        patch("veil.client.command_line.connection.NodeConnection.config"),
        pytest.MonkeyPatch.context() as environment,
    ):
        environment.delenv("VEIL_DIR", raising=False)
        assert run(["doctor", "-o", "json"]) == 0
    return {one["check"]: one for one in json.loads(capsys.readouterr().out)["checks"]}


@each_registry
def test_doctor_counts_organisations_and_not_accounts(capsys: pytest.CaptureFixture[str], registry: str) -> None:
    assert (doctor(capsys, REGISTRIES[registry])["KeyDealers"]["state"] == "ok") == (registry == "independent")


def test_doctor_warns_of_a_prepared_epoch_of_one_dealer(capsys: pytest.CaptureFixture[str]) -> None:
    """Nodes encrypt for a prepared epoch once they accept it, so its dealer reads demands before it is active."""
    alone, _ = published(*others(), number=2)
    found = doctor(capsys, INDEPENDENT, key_epoch(2, "Next", alone))
    assert (found["KeyDealers"]["state"], found["NextKeyDealers"]["state"]) == ("ok", "warn")
    assert "epoch 2 has one dealer" in found["NextKeyDealers"]["message"]
    for harmless in (key_epoch(2, "Retired", alone), key_epoch(2, "Next", None), key_epoch(2, "Next", JOINT)):
        assert "NextKeyDealers" not in doctor(capsys, INDEPENDENT, harmless)


def test_a_designated_node_has_the_whole_key_whoever_made_it() -> None:
    assert "whole secret key" in origin_fields(structs.replace(JOINT, mode="designated"))["trust"]
