"""What a registry's timelock does for those who govern it, with `veil` on a real anvil."""

import json
from typing import Any

import pytest

from tests.integration.chain.liar import Answer, liar
from tests.integration.cli.registry_place import DELAY_S, Place
from veil.base.settings.loading import load_settings, write_settings
from veil.cluster.chain.contract import calldata
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.governance.deploy import deploy_registry, sending, timelock_creation
from veil.cluster.chain.governance.timelock import NONE
from veil.cluster.chain.records import role_id

pytestmark = pytest.mark.chain


async def test_a_role_is_given_taken_and_given_again(place: Place) -> None:
    """A timelock does nothing twice under the same name."""
    who = await place.account()
    for verb, held in (("grant", True), ("revoke", False), ("grant", True), ("revoke", False)):
        change = ("role", verb, "NODE_ADMIN", who)
        assert (await place.as_admin(*change))["state"] == "Scheduled"
        await place.refused(1, "is already scheduled", *change, "--keystore", str(place.admin))
        await place.wait(DELAY_S + 1)
        assert (await place.as_admin(*change, "--execute"))["held"] is held
        await place.refused(1, "was executed", *change, "--execute", "--keystore", str(place.admin))


async def test_a_pause_is_ended_by_the_timelock(place: Place) -> None:
    unpause = ("cluster", "unpause", "--keystore", str(place.admin))
    await place.refused(1, "not paused", *unpause)
    await place.refused(1, "GUARDIAN", "cluster", "pause")
    assert await place.as_admin("cluster", "pause") == {"paused": True}
    await place.refused(1, "the registry is paused", "node", "register")
    assert (await place.as_admin("cluster", "unpause"))["state"] == "Scheduled"
    await place.refused(1, "may be executed in", *unpause, "--execute")
    await place.wait(DELAY_S + 1)
    ended = await place.as_admin("cluster", "unpause", "--execute")
    assert (ended["state"], ended["paused"]) == ("Done", False)
    assert (await place.node("node", "register"))["status"] == "Pending"


async def test_what_is_scheduled_is_seen_done_and_cancelled(place: Place) -> None:
    who = await place.account()
    assert await place.node("cluster", "scheduled") == []
    given = await place.as_admin("role", "grant", "NODE_ADMIN", who)
    upgrade = await place.as_admin("cluster", "upgrade", "--migrate", f"grantRole(REQUESTER, {who})")
    code = upgrade["implementation"]
    first, second = await place.node("cluster", "scheduled")
    assert (first["operation"], first["does"]) == (given["operation"], [f"{who} gets the role NODE_ADMIN"])
    assert (first["readyAt"], first["ready"]) == (given["readyAt"], False)
    becomes = f"the registry's code becomes that at {code}; then grantRole(role: REQUESTER, account: {who})"
    assert second["does"] == [becomes]
    await place.refused(1, "may be executed in", "cluster", "execute", given["operation"], "--keystore", str(place.admin))
    await place.refused(1, "CANCELLER_ROLE", "cluster", "cancel", given["operation"])
    assert (await place.as_admin("cluster", "cancel", given["operation"]))["does"] == first["does"]
    await place.refused(1, "no scheduled change has", "cluster", "cancel", given["operation"], "--keystore", str(place.admin))
    assert await place.node("cluster", "scheduled") == [second]
    await place.wait(DELAY_S + 1)
    assert "now: `veil registry execute" in (await place.veil("cluster", "scheduled", "--dir", str(place.home))).out
    await place.refused(1, "no upgrade", "cluster", "upgrade", "--execute", code, "--keystore", str(place.admin))
    assert (await place.as_admin("cluster", "execute", second["operation"]))["state"] == "Done"
    assert (await place.node("cluster", "status"))["implementation"] == code
    assert (await place.node("role", "list"))["REQUESTER"]["holders"] == [who], "the migration ran"
    assert await place.node("cluster", "scheduled") == []


async def test_what_others_scheduled_is_seen_whole(place: Place) -> None:
    """Several calls at once, with a salt of their own, and what is no call at all: anybody with another program can do that."""
    who = await place.account()
    registry, timelock = load_settings(place.home).contract, (await place.node("cluster", "status"))["timelock"]
    grant = calldata("grantRole", role_id("REQUESTER"), who)
    rest = (NONE, b"a salt".ljust(32), DELAY_S)
    two = calldata("scheduleBatch", [registry, who], [0, 0], [grant, b"\1\2\3\4 unknown"], *rest, artifact="TimelockController")
    none = calldata("schedule", registry, 0, grant[:20], *rest, artifact="TimelockController")
    async with sending([place.chain.rpc_url], place.admin_signer()) as sender:
        await sender.send(timelock, two)
        await sender.send(timelock, none)
    first, second = await place.node("cluster", "scheduled")
    assert first["does"] == [f"{who} gets the role REQUESTER", f"{who} is called: 0x01020304 with 8 bytes"]
    assert second["does"] == ["UNREADABLE: the arguments of grantRole cannot be decoded"]
    await place.wait(DELAY_S + 1)
    assert (await place.as_admin("cluster", "execute", first["operation"]))["does"] == first["does"]
    assert (await place.node("role", "list"))["REQUESTER"]["holders"] == [who]


async def test_a_deployment_can_be_judged_by_who_did_not_make_it(place: Place) -> None:
    found = await place.node("cluster", "status")
    assert found["codeOfThisRelease"] == ["registry", "implementation", "timelock"]
    admin, timelock = found["roles"]["NODE_ADMIN"], found["timelock"]
    mine = dict.fromkeys(("CANCELLER_ROLE", "EXECUTOR_ROLE", "PROPOSER_ROLE"), admin)
    assert found["timelockRoles"] == {**mine, "DEFAULT_ADMIN_ROLE": [timelock]}


async def test_a_timelock_may_be_older_than_its_registry(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    """Who deploys could have something waiting in it before anybody looks."""
    admin, who = place.admin_signer(), await place.account()
    async with sending([place.chain.rpc_url], admin) as sender:
        timelock = (await sender.send(None, timelock_creation(DELAY_S, [admin.address]))).contract
        call = calldata("schedule", who, 0, b"", NONE, NONE, DELAY_S, artifact="TimelockController")
        await sender.send(timelock, call)
    rpc = Rpc(place.chain.rpc_url)
    await rpc.find(object, "anvil_mine", hex(50))
    monkeypatch.setattr("veil.cluster.chain.governance.timelock_events.RANGE_MAX_BLOCKS", 10)
    await rpc.close()
    registry, block = await deploy_registry(place.chain.rpc_url, admin, timelock)
    settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": place.chain.rpc_url, "VEIL_CONTRACT_ADDRESS": registry}
    write_settings(place.home, settings | {"VEIL_CONTRACT_BLOCK": str(block)})
    assert [one["does"] for one in await place.node("cluster", "scheduled")] == [[f"{who} is called: no data"]]
    found = await place.node("cluster", "status")
    assert (found["timelock"], found["timelockRoles"]["PROPOSER_ROLE"]) == (timelock, [admin.address])


async def test_an_operator_hears_of_what_is_coming(place: Place) -> None:
    async def checked() -> list[dict[str, Any]]:
        code, out, _ = await place.veil("doctor", "--dir", str(place.home), "-o", "json")
        assert code == 2, "the node itself does not run"
        return [one for one in json.loads(out)["checks"] if one["check"] == "scheduled"]

    assert [one["state"] for one in await checked()] == ["ok"]
    given = await place.as_admin("role", "grant", "NODE_ADMIN", who := await place.account())
    (one,) = await checked()
    assert (one["state"], one["message"]) == ("warn", f"from {given['readyAt']} on: {who} gets the role NODE_ADMIN")
    assert "veil node leave" in one["todo"]


async def test_a_delay_that_is_too_short_is_reported_and_raised(place: Place) -> None:
    async def warnings() -> list[dict[str, Any]]:
        _, out, _ = await place.veil("doctor", "--dir", str(place.home), "-o", "json")
        return [one for one in json.loads(out)["checks"] if one["check"] == "registry"]

    (one,) = await warnings()
    assert (one["state"], "cannot leave before it" in one["message"]) == ("warn", True)
    mend = one["todo"].split("`")[1].split()[1:]
    await place.refused(1, "PROPOSER_ROLE", *mend)
    await place.refused(1, "--force", "registry", "set-delay", str(13 * 24 * 3600), "--keystore", str(place.admin))
    assert (await place.as_admin(*mend))["state"] == "Scheduled"
    await place.wait(DELAY_S + 1)
    assert (await place.as_admin(*mend, "--execute"))["state"] == "Done"
    assert (await place.node("registry", "status"))["delaySeconds"] == 14 * 24 * 3600
    assert await warnings() == []


async def test_an_endpoint_cannot_hide_what_is_scheduled(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    """One leaves out the timelock's events, another searches 5 blocks at a time."""
    given = await place.as_admin("role", "grant", "NODE_ADMIN", await place.account())

    def hides(method: str, params: list[Any], answer: Answer) -> Answer:
        hidden = method == "eth_getLogs" and params[0]["address"] == given["timelock"]
        return {**answer, "result": []} if hidden else answer

    def sees_little(method: str, params: list[Any], answer: Answer) -> Answer:
        if method != "eth_getLogs" or int(params[0].get("toBlock", "0x0"), 16) - int(params[0].get("fromBlock", "0x0"), 16) < 5:
            return answer
        return {"jsonrpc": "2.0", "id": answer["id"], "error": {"code": -32602, "message": "range exceeds limit of 5"}}

    async with liar(place.chain.rpc_url, hides) as first, liar(place.chain.rpc_url, sees_little) as second:
        monkeypatch.setenv("VEIL_CHAIN_RPC", first)
        assert await place.node("cluster", "scheduled") == []
        monkeypatch.setenv("VEIL_CHAIN_RPC", f"{first},{second}")
        assert [one["operation"] for one in await place.node("cluster", "scheduled")] == [given["operation"]]


async def test_an_administrator_removes_a_squatter(place: Place) -> None:
    await place.node("node", "register")
    await place.refused(1, "NODE_ADMIN", "node", "remove", place.peer)
    assert (await place.as_admin("node", "remove", place.peer))["status"] == "Gone"
    await place.refused(1, "not registered", "node", "remove", place.peer, "--keystore", str(place.admin))


async def test_how_many_sign_that_a_node_is_dead(place: Place) -> None:
    assert await place.node("policy", "down-signers") == {"downSigners": 1}
    await place.refused(1, "POLICY_ADMIN", "policy", "down-signers", "3")
    assert await place.as_admin("policy", "down-signers", "3") == {"downSigners": 3}
    assert (await place.as_admin("policy", "down-signers", "0"))["downSigners"] == 1
    await place.refused(1, "17", "policy", "down-signers", "17")
