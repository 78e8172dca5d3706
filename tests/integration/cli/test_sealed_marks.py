"""An epoch that seals its marks reaches a cluster only when every member can open one, whichever command would bring it."""

from pathlib import Path

import pytest

from tests.integration.cli.one_dealer import dealt
from tests.integration.cli.registry_place import Place
from veil.base.identity import parse_peer_id
from veil.base.types import Obj
from veil.cli.registry import sealed_marks

pytestmark = pytest.mark.chain


async def test_every_way_to_a_sealed_epoch_waits_for_old_members(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    await place.node("node", "register")
    await place.as_admin("node", "approve", place.peer)
    name = f"node-{parse_peer_id(place.peer).hex()[:12]}"  # it has not published its own yet
    admin = ("--keystore", str(place.admin))
    first, second, third = (dealt(place, number, sealed=number > 1) for number in (1, 2, 3))
    ceremony = ("key", "ceremony", "--threshold", "2", "--committee", str(place.root / "none.yaml"))

    async def done(*arguments: str) -> str:
        code, _, err = await place.veil("key", *arguments, "--dir", str(place.home))
        assert code == 0, err
        return err

    await place.refused(2, f"hint: start it: `veil node run --dir {place.home}`\n", *ceremony)
    await place.refused(2, "versions are unknown", "key", "publish", second, *admin)
    await done("publish", first, *admin)
    assert "shows the committee the order" in await done("show", "1")

    heard: list[Obj] = []

    def nodes_known_to(directory: Path) -> list[Obj]:
        return heard

    monkeypatch.setattr(sealed_marks, "nodes_known_to", nodes_known_to)
    await place.refused(1, f"{name} (not known)", *ceremony)
    status = {"peerID": place.peer, "version": "0.4.0"}
    heard.append({"status": status})
    await place.refused(1, f"{name} (0.4.0)", *ceremony)
    await place.refused(1, "none.yaml cannot be read", *ceremony, "--open-marks")
    await place.refused(1, "(`veil node remove`)\n", "key", "publish", second, *admin)
    await place.refused(1, f"{name} (0.4.0)", "key", "publish", second, "--print-call", "--from", place.admin_signer().address)

    status["version"] = "0.5.0"
    await done("publish", second, *admin)
    await done("publish", third, *admin)
    assert "warning" not in await done("show", "2")

    status["version"] = "0.4.0"
    await place.refused(1, f"{name} (0.4.0)", "key", "activate", "2", *admin)
    await place.refused(1, f"{name} (0.4.0)", "key", "retire", "1", *admin)
    assert [one["state"] for one in await place.node("key", "list")] == ["Active", "Prepared", "Prepared"]
    await done("retire", "3", *admin)
    await done("activate", "2", "--force", *admin)
    assert [one["state"] for one in await place.node("key", "list")] == ["Retired", "Active", "Retired"]
