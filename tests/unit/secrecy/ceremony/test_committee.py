"""Committee files: who may be named, whose word counts, and which committees could never check each other."""

import base64
from collections.abc import Callable
from pathlib import Path

import pytest
from nacl.public import PrivateKey

from veil.base.identity import Identity, peer_id_text
from veil.base.types import ClusterId, Digest, Epoch
from veil.errors import ConfigInvalid, ManifestInvalid
from veil.model.wire.codec import encode
from veil.model.wire.nodes import CircuitInfo, ClassReport
from veil.model.wire.signed import sign
from veil.secrecy.ceremony.committee import (
    PROBE_INPUTS,
    PROBE_RESULTS,
    Committee,
    check_enough_agree,
    entry,
    read_committee,
    sign_report,
)

CLUSTER = ClusterId(b"c" * 32)
OTHER = Digest(b"o" * 32)
HEAD = "apiVersion: veil.dev/v1alpha1\nkind: Committee\nmetadata: {name: test}\nspec:\n  members:\n"


def member(identity: Identity, *, cluster: ClusterId = CLUSTER) -> str:
    return entry(identity.peer_id, sign_report(identity, cluster, "plain"))


def older_member(identity: Identity, *classes: bytes) -> str:
    """Returns the entry of a release that computes its result, with its C library's sines."""
    report = ClassReport(peer=identity.peer_id, parameters="plain", inputs=PROBE_INPUTS["plain"], classes=classes)
    return entry(identity.peer_id, base64.b64encode(encode(sign(identity, CLUSTER, report))).decode())


@pytest.fixture
def peers() -> list[Identity]:
    return [Identity.generate() for _ in range(5)]


@pytest.fixture
def written(tmp_path: Path, peers: list[Identity]) -> Callable[..., Committee]:
    def write(*entries: str, known: list[Identity] | None = None) -> Committee:
        path = tmp_path / "committee.yaml"
        path.write_text(HEAD + "".join(entries))
        return read_committee(path, CLUSTER, {one.peer_id for one in (peers if known is None else known)})

    return write


def test_members_come_in_the_order_of_the_file(peers: list[Identity], written: Callable[..., Committee]) -> None:
    order = [peers[2], peers[0], peers[1]]
    committee = written(*map(member, order))
    assert committee.peers == tuple(one.peer_id for one in order)
    assert committee.abstaining == ()


def test_every_wrong_entry_is_told_with_its_line(peers: list[Identity], written: Callable[..., Committee]) -> None:
    first, second, third, fourth, _ = peers
    stolen = member(second).replace(peer_id_text(second.peer_id), peer_id_text(third.peer_id))
    elsewhere = member(fourth, cluster=ClusterId(b"d" * 32))
    stranger = Identity.generate()
    with pytest.raises(ManifestInvalid) as caught:
        written(member(first), member(first), stolen, elsewhere, member(stranger))
    told = [(error.path, error.line, error.message) for error in caught.value.errors]
    assert [(path, line) for path, line, _ in told] == [
        ("spec.members[1].peer", 8),
        ("spec.members[2].report", 11),
        ("spec.members[3].report", 13),
        ("spec.members[4].peer", 14),
    ]
    assert [
        words in message for (_, _, message), words in zip(told, ("line 6", "signed by", "signature", "registry"), strict=True)
    ]
    assert all(error.file.endswith("committee.yaml") for error in caught.value.errors)


@pytest.mark.parametrize("report", ["", "no base64!", base64.b64encode(b"something").decode()])
def test_what_is_no_report_is_refused(peers: list[Identity], written: Callable[..., Committee], report: str) -> None:
    with pytest.raises(ManifestInvalid) as caught:
        written(entry(peers[0].peer_id, f'"{report}"'))
    assert caught.value.errors[0].line == 7


def test_another_signed_message_is_no_report(peers: list[Identity], written: Callable[..., Committee]) -> None:
    other = CircuitInfo(name="x", profile="default", shape="choose", candidates=4, server=b"s" * 32, client=b"c" * 32)
    text = base64.b64encode(encode(sign(peers[0], CLUSTER, other))).decode()
    with pytest.raises(ManifestInvalid):
        written(entry(peers[0].peer_id, text))


def test_a_report_about_somebody_else_is_refused(peers: list[Identity], written: Callable[..., Committee]) -> None:
    about = ClassReport(peer=peers[1].peer_id, parameters="plain", inputs=OTHER, classes=(OTHER,))
    text = base64.b64encode(encode(sign(peers[0], CLUSTER, about))).decode()
    with pytest.raises(ManifestInvalid, match="another peer"):
        written(entry(peers[0].peer_id, text))


def test_unknown_fields_and_other_kinds_are_refused(tmp_path: Path, peers: list[Identity]) -> None:
    path = tmp_path / "committee.yaml"
    for text in (HEAD + member(peers[0]) + "    share: mine\n", HEAD.replace("Committee", "Namespace"), HEAD + "  []\n", ""):
        path.write_text(text)
        with pytest.raises((ManifestInvalid, ConfigInvalid)):
            read_committee(path, CLUSTER, {peers[0].peer_id})
    with pytest.raises(ConfigInvalid):
        read_committee(tmp_path / "none.yaml", CLUSTER, ())


def test_an_older_member_with_other_bytes_abstains(peers: list[Identity], written: Callable[..., Committee]) -> None:
    committee = written(member(peers[0]), older_member(peers[1], OTHER, PROBE_RESULTS["plain"]), older_member(peers[2], OTHER))
    assert committee.abstaining == (peers[2].peer_id,)
    check_enough_agree(committee, threshold=1)
    with pytest.raises(ConfigInvalid, match=f"{peer_id_text(peers[2].peer_id)} compute other bytes"):
        check_enough_agree(committee, threshold=2)


# one-time keys


def sealing(identity: Identity, epoch: int, key: bytes) -> str:
    return entry(identity.peer_id, sign_report(identity, CLUSTER, "plain", (Epoch(epoch), key)))


def test_one_time_keys_come_in_the_order_of_the_file(peers: list[Identity], written: Callable[..., Committee]) -> None:
    keys = tuple(bytes(PrivateKey.generate().public_key) for _ in peers)
    committee = written(*(sealing(one, 2, key) for one, key in zip(peers, keys, strict=True)))
    assert (committee.sealing_keys(Epoch(2)), committee.without_key(Epoch(2))) == (keys, ())
    assert (committee.one_time_keys(Epoch(3)), committee.without_key(Epoch(3))) == ({}, committee.peers)


def test_older_entries_and_those_of_another_epoch_have_no_key(peers: list[Identity], written: Callable[..., Committee]) -> None:
    key = bytes(PrivateKey.generate().public_key)
    committee = written(member(peers[0]), sealing(peers[1], 2, key), sealing(peers[2], 1, key))
    assert committee.one_time_keys(Epoch(2)) == {peers[1].peer_id: key}
    with pytest.raises(ConfigInvalid) as caught:
        committee.sealing_keys(Epoch(2))
    assert [peer_id_text(one.peer_id) in caught.value.message for one in peers[:3]] == [True, False, True]
    assert "veil key classes --epoch 2" in caught.value.hint


def test_an_organiser_cannot_put_in_its_own_key(peers: list[Identity], written: Callable[..., Committee]) -> None:
    key, own = (bytes(PrivateKey.generate().public_key) for _ in range(2))
    report = base64.b64decode(sign_report(peers[0], CLUSTER, "plain", (Epoch(1), key)))
    with pytest.raises(ManifestInvalid, match="no valid signature"):
        written(entry(peers[0].peer_id, base64.b64encode(report.replace(key, own)).decode()))


def test_a_key_that_nothing_can_be_sealed_to_is_refused(peers: list[Identity], written: Callable[..., Committee]) -> None:
    with pytest.raises(ManifestInvalid, match="nothing can be sealed"):
        written(sealing(peers[0], 1, bytes(32)))
