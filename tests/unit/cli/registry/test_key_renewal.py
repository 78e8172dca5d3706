"""An operator gives and withdraws the standing consent."""

from pathlib import Path

from tests.unit.cli.invocation import Veil
from veil.model.wire.peers.key_renewal import MembershipTerms
from veil.node.epochs.consent_files import ConsentFiles


async def test_each_consent_is_a_new_one_and_a_withdrawal_can_be_repeated(veil: Veil, tmp_path: Path) -> None:
    files, where, seen = ConsentFiles(tmp_path), ("--dir", str(tmp_path)), []
    assert "is not a node's directory" in (await veil("key", "renewal", "on", *where)).err
    (tmp_path / "peer.key").touch()
    for choice in ("off", "on", "on", "off", "off"):
        assert (await veil("key", "renewal", choice, *where))[0] == 0
        seen.append(files.standing())
    assert [one is not None for one in seen] == [False, True, True, False, False]
    assert seen[1] != seen[2]


async def test_the_terms_of_a_founded_cluster_stay_and_only_the_founders_change(veil: Veil, tmp_path: Path) -> None:
    files, command = ConsentFiles(tmp_path), ("key", "renewal", "--dir", str(tmp_path))
    (tmp_path / "peer.key").touch()
    assert "founded or joined" in (await veil(*command, "on", "--founders", "2")).err
    files.follow_members("standard", 3)
    for choice in ("on", "off"):
        await veil(*command, choice)
    for choice, founders in (("off", "2"), ("on", "1"), ("on", "6")):
        assert (await veil(*command, choice, "--founders", founders))[0] != 0
    assert (files.membership(), files.standing()) == (MembershipTerms(plan="standard", founders=3), None)
    await veil(*command, "on", "--founders", "2")
    assert files.membership() == MembershipTerms(plan="standard", founders=2)
    assert files.standing()
    (tmp_path / "consents" / "membership").write_bytes(b"x")
    assert "copy it from another node" in (await veil(*command, "on", "--founders", "2")).err
