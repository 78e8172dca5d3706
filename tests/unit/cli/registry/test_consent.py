"""`veil key consent` and `veil key accept` record the operator's word, and `veil key show` says what an epoch promises."""

import json
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from tests.doubles.disk_key import DISK_KEY
from tests.unit.node.epochs.published import MATERIAL, published
from tests.unit.node.world import World
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order, signed
from veil.base.types import Address, Epoch, Secret
from veil.cli import consent
from veil.cli.main import run
from veil.cluster.mesh.blobs import BlobStore
from veil.model.store.journal import Journal
from veil.model.store.rows import EpochRow, NodeRow
from veil.model.wire.codec import digest, encode
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.peers.consents import AcceptedEpoch, OperatorConsent
from veil.node.epochs.consent_files import ConsentFiles

DEALERS = in_order()
MEMBERS = (DEALERS[0].peer_id, DEALERS[1].peer_id)


class Site:
    """Is a node's directory in a cluster of three organisations."""

    def __init__(self, directory: Path) -> None:
        self.world, self.directory, self.files = World(), directory, ConsentFiles(directory)
        self.world.identity.save(directory / "peer.key")
        for number, one in enumerate(DEALERS):
            row = NodeRow(peer=one.peer_id, operator=Address(f"0x{number}"), status="Active", proven=True)
            self.world.write(lambda writer, row=row: writer.put_node(row))

    def publish(self, number: int, *, joint: bool, accepted: bool = False) -> KeyEpoch:
        draft = drafted(MEMBERS, DEALERS, number=number)
        epoch = signed(draft, DEALERS, self.world.projection.cluster)[0] if joint else published(*MEMBERS, number=number)[0]
        row = EpochRow(epoch=Epoch(number), digest=BlobStore(self.directory / "blobs").put(encode(epoch)), active=True)
        self.world.write(lambda writer: writer.put_epoch(row))
        if accepted:
            self.files.put_accepted(row.epoch, AcceptedEpoch(digest=row.digest, was_active=True, consents=()))
        return epoch

    def key(self, *arguments: str) -> int:
        return run(["key", *arguments, "-o", "json", "--dir", str(self.directory)])


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    site = Site(tmp_path)
    opened = nullcontext((SimpleNamespace(cluster=site.world.projection.cluster), site.world.projection))
    with (
        patch("veil.cli.consent.registry_read", return_value=opened),
        patch("veil.cli.registry.key.registry_read", return_value=opened),
    ):
        yield site


@pytest.mark.parametrize("verb", ["consent", "accept"])
def test_lowering_to_one_organisation_needs_the_explicit_word(site: Site, capsys: pytest.CaptureFixture[str], verb: str) -> None:
    site.publish(1, joint=True, accepted=True)
    wanted = digest(site.publish(2, joint=False))
    assert site.key(verb, wanted.hex()) == 1
    assert "one organisation alone can decrypt everything, where epoch 1 needs 2" in capsys.readouterr().err
    assert site.files.consents() == {}
    assert site.key(verb, wanted.hex(), "--allow-one-organisation") == 0
    assert json.loads(capsys.readouterr().out)["organisationsToDecrypt"] == 1
    assert site.files.consents() == {2: OperatorConsent(digest=wanted, alone=verb == "accept")}


@pytest.mark.parametrize(("before", "after"), [(True, True), (False, True), (False, False), (True, False)])
def test_a_dealer_consents_unless_it_lowers_to_one(site: Site, before: bool, after: bool) -> None:
    site.publish(1, joint=before, accepted=True)
    consent.consent_as_dealer(site.publish(2, joint=after), site.world.projection, site.directory)
    assert bool(site.files.consents()) == (after or not before)


def test_only_the_whole_digest_of_a_fetched_epoch_counts(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(consent, "FETCH_PATIENCE_S", 0)
    site.publish(1, joint=True, accepted=True)
    wanted = digest(site.publish(2, joint=True))
    BlobStore(site.directory / "blobs").drop(wanted)
    assert [site.key("consent", text) for text in (wanted.hex()[:16], "0" * 64, wanted.hex())] == [1, 1, 1]
    assert site.files.consents() == {}


def test_a_new_node_accepts_what_it_has_not_fetched_and_a_consent_takes_that_not_back(site: Site) -> None:
    wanted = digest(site.publish(1, joint=True))
    BlobStore(site.directory / "blobs").drop(wanted)
    assert [site.key(verb, wanted.hex()) for verb in ("accept", "consent")] == [0, 0]
    assert site.files.consents() == {1: OperatorConsent(digest=wanted, alone=True)}


def test_key_show_has_the_promises(site: Site, capsys: pytest.CaptureFixture[str]) -> None:
    site.publish(1, joint=True)
    BlobStore(site.directory / "blobs").put(MATERIAL.encoding)
    journal = Journal(site.directory / "journal.db", DISK_KEY)
    journal.shares.put(Epoch(1), Secret(b"share"))
    assert site.key("show", "1") == 0
    journal.close()
    shown = json.loads(capsys.readouterr().out)
    assert [shown[name] for name in ("organisationsToDecrypt", "decisionsAllowed", "decisionsLeft")] == [2, 512, 512], "no pads"


def test_key_show_without_a_number_shows_the_active_epoch(site: Site, capsys: pytest.CaptureFixture[str]) -> None:
    assert (site.key("show"), "no active key epoch" in capsys.readouterr().err) == (1, True)
    site.publish(1, joint=True)
    site.publish(2, joint=False)
    assert site.key("show") == 0
    assert json.loads(capsys.readouterr().out).items() >= {"epoch": 1, "state": "Active"}.items()


def test_an_epoch_that_this_node_has_not_accepted_is_not_activated(site: Site, capsys: pytest.CaptureFixture[str]) -> None:
    site.publish(1, joint=False, accepted=True)
    site.publish(2, joint=False)
    site.files.begin()
    for command in (["activate", "2"], ["retire", "1"]):
        assert run(["key", *command, "--dir", str(site.directory)]) == 1
        assert "has not accepted epoch 2" in capsys.readouterr().err
