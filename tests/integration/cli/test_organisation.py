"""`veil organisation`, and administrative commands as votes, on anvil."""

import pytest

from tests.integration.cli.members import Members
from tests.integration.cli.registry_place import Place, make
from veil.base.identity import peer_id_text
from veil.cli.diagnosis.timelock_checks import _findings

pytestmark = pytest.mark.chain


async def test_administrative_commands_are_votes(members: Members) -> None:
    place, chain, command = members.place, members.founded["alpha"].chain, ("policy", "down-signers", "3")
    code, out, _ = await place.veil(*command, *members.key("alpha"), "--dir", str(place.home))
    assert (code, out) == (0, "1 of 2 votes for:\n  marking a node down takes 3 organisations (today: 2)\n")
    await place.refused(1, "casts no organisation's vote", *command, *members.key("second"))
    (waiting,) = await members.run("beta", "organisation votes")
    assert (waiting.pop("proposer"), waiting["call"]) == ("alpha", "setDownSigners(count: 3)")
    assert await members.run("alpha", f"organisation votes --withdraw {waiting['id']}") == []
    assert await members.run("beta", " ".join(command)) == waiting | {"state": "Voted", "votes": ["beta"]}
    assert await chain.down_signers() == 2
    await make(place, await place.node(*command, "--print-call", "--from", chain.operator))
    assert await chain.down_signers() == 3

    assert (await members.run("alpha", "organisation expel gamma"))["call"] == "expel(organisation: gamma)"
    assert (await members.run("beta", "organisation expel gamma"))["state"] == "Expelled"
    await place.refused(1, "is not the key", "organisation", "leave", "beta", *members.key("alpha"))
    await members.run("beta", "organisation leave beta")
    assert list(await members.listed()) == ["alpha"]


async def test_one_vote_gives_a_cluster_the_standby_channel_that_doctor_names(members: Members) -> None:
    async def advice() -> list[str]:
        return [result.todo for result in await _findings(members.place.home) if result.check == "channel"]

    line = "policy set --channel standby"
    assert f"`veil {line}`" in (await advice())[0]
    await members.place.refused(1, "all the time", *line.split(), "--least-version", "none", *members.key("alpha"))
    assert (await members.run("alpha", line))["state"] == "Voted"
    assert (await members.run("beta", line))["channelStandby"]
    assert await advice() == []


async def test_a_lost_key_is_replaced_through_the_timelock_and_then_moves_the_seat(members: Members) -> None:
    first, second = (peer_id_text(members.founded[name].identity.peer_id) for name in ("alpha", "second"))
    line = f"organisation set-key alpha {members.founded['second'].signer.address}"
    steps = (("beta", "--timelock"), ("gamma", "--timelock"), ("second", "--timelock --execute"), ("second", ""))
    states = [(await members.run(name, f"{line} {options}"))["state"] for name, options in steps]
    assert states == ["Voted", "Scheduled", "Offered", "Done"]

    moved = await members.run("second", f"organisation set-seat alpha {second}")
    assert (await members.listed())["alpha"]["seat"] == moved["seat"]
    assert (await members.run("beta", f"node remove {first}"))["state"] == "Voted"
    assert (await members.run("second", f"node remove {first}"))["status"] == "Gone"


async def test_a_registry_that_an_administrator_runs_shows_names_once_they_are_set(place: Place) -> None:
    await place.node("node", "register")
    account = (await place.as_admin("node", "approve", place.peer))["operator"]
    (before,) = await place.node("organisation", "list")
    assert (before["id"], before["key"], before["name"]) == (account, account, "")

    await place.refused(1, "cannot be the name", "organisation", "rename", account, "Acme")
    await place.node("organisation", "rename", account, "acme")
    assert await place.node("organisation", "list") == [before | {"name": "acme"}]
    assert (await place.node("node", "register"))["organisationName"] == "acme"
    await place.refused(1, "NODE_ADMIN", "organisation", "expel", "acme")
    await place.as_admin("organisation", "expel", "acme")
    assert await place.node("organisation", "list") == []
