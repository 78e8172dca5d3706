"""An epoch that only names its circuits reaches a cluster when its committee has them, whichever command would bring it."""

from pathlib import Path

import pytest

from tests.integration.cli.one_dealer import dealt
from tests.integration.cli.registry_place import Place
from veil.base.identity import Identity
from veil.base.types import Obj
from veil.cli.registry import sealed_marks
from veil.secrecy.ceremony.committee import entry, sign_report

pytestmark = pytest.mark.chain

HEAD = "apiVersion: veil.dev/v1alpha1\nkind: Committee\nmetadata:\n  name: one\nspec:\n  members:\n"


async def test_every_way_to_a_new_epoch_waits_for_its_committee(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    identity, committee = Identity.load(place.home / "peer.key"), place.root / "committee.yaml"
    async with place.chain_of_operator() as chain:
        committee.write_text(HEAD + entry(identity.peer_id, sign_report(identity, chain.cluster, "plain")))
    status, admin = {"peerID": place.peer, "version": "0.7.0"}, ("--keystore", str(place.admin))
    ceremony = ("key", "ceremony", "--mode", "designated", "--committee", str(committee), "--out", str(place.root))
    seated = dealt(place, 2, sealed=False, member=identity.peer_id)
    too_old = f"of its committee, and these run an older or unknown version: node-{identity.peer_id.hex()[:12]} (0.7.0)"

    def nodes_known_to(directory: Path) -> list[Obj]:
        return [{"status": status}]

    async def done(*arguments: str) -> None:
        code, _, err = await place.veil("key", *arguments, *admin, "--dir", str(place.home))
        assert code == 0, err

    monkeypatch.setattr(sealed_marks, "nodes_known_to", nodes_known_to)
    await done("publish", dealt(place, 1, sealed=True))  # the old node is outside its committee
    await place.refused(1, too_old, *ceremony)
    await place.refused(1, "a committee of updated nodes", *ceremony, "--open-marks")
    await place.refused(1, too_old, "key", "publish", seated, *admin)

    status["version"] = "0.8.0"
    await place.refused(1, "already exists", *ceremony)  # its next check
    await done("publish", seated)

    status["version"] = "0.7.0"
    await place.refused(1, too_old, "key", "activate", "2", *admin)
    await place.refused(1, too_old, "key", "retire", "1", *admin)
    await done("activate", "2", "--force")
