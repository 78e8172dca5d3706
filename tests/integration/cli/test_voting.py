"""Eleven organisations with a vote each decide what a registry's timelock does, with `veil` on a real anvil."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.integration.cli.registry_place import DELAY_S, Place
from veil.base.settings.loading import write_settings
from veil.cluster.chain.governance.deploy import sending
from veil.cluster.chain.governance.votes import calls_of
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import Refused

pytestmark = [pytest.mark.chain, pytest.mark.timeout(300)]
VOTING_S = 7 * 24 * 3600
EXPIRY_S = 30 * 24 * 3600
ORGANISATIONS = 11


class Voters:
    """A registry that organisations govern; each has a key, and ether to pay for its votes."""

    def __init__(self, place: Place) -> None:
        self.place = place
        self.accounts: list[str] = []
        self.timelock = self.governor = ""

    def key(self, number: int) -> str:
        return str(self.place.root / f"organisation-{number}.key")

    async def found(self) -> None:
        for number in range(ORGANISATIONS):
            signer = LocalSigner.generate()
            signer.save(Path(self.key(number)))
            await self.place.chain.fund(signer.address)
            self.accounts.append(signer.address)
        rpc = self.place.chain.rpc_url
        deploy = ("cluster", "deploy", "--rpc", rpc, "--keystore", str(self.place.admin), "--delay-s", str(DELAY_S))
        made = await self.place.told(*deploy, "--governor", ",".join(self.accounts))
        self.timelock, self.governor = made["timelock"], made["governor"]
        settings = {"VEIL_NODE_NAME": "node-1", "VEIL_CHAIN_RPC": rpc, "VEIL_CONTRACT_ADDRESS": made["registry"]}
        write_settings(self.place.home, settings | {"VEIL_CONTRACT_BLOCK": str(made["block"])})
        await self.place.wait(1)

    async def by(self, number: int, *arguments: str) -> Any:
        """What one organisation does."""
        return await self.place.node(*arguments, "--keystore", self.key(number))

    async def printed(self, *command: str) -> str:
        """A file with the call that the timelock is to make."""
        code, out, err = await self.place.veil(*command, "--dir", str(self.place.home), "--print-call", "--from", self.timelock)
        assert code == 0, err
        file = self.place.root / "call.json"
        file.write_text(out)
        return str(file)

    async def vote(self, proposal: str, first: int, last: int, choice: str) -> None:
        for number in range(first, last):
            await self.by(number, "cluster", "vote", proposal, choice)

    async def carry(self, proposal: str) -> None:
        """It is accepted, scheduled and done."""
        await self.vote(proposal, 0, 6, "for")
        await self.place.wait(VOTING_S + 1)
        operation = (await self.by(0, "cluster", "schedule", proposal))["operation"]
        await self.place.wait(DELAY_S + 1)
        await self.by(1, "cluster", "execute", operation)

    async def state(self, proposal: str) -> tuple[str, dict[str, int]]:
        (one,) = [one for one in await self.place.node("cluster", "proposals") if one["proposal"] == proposal]
        return one["state"], one["votes"]


@pytest.fixture
async def voters(place: Place) -> Voters:
    found = Voters(place)
    await found.found()
    return found


async def test_a_vote_grants_a_role_and_another_is_lost(voters: Voters) -> None:
    place, who = voters.place, await voters.place.account()
    status = await place.node("cluster", "status")
    assert status["codeOfThisRelease"] == ["registry", "implementation", "timelock", "governor"]
    assert (status["governor"], status["voters"]) == (voters.governor, sorted(voters.accounts))
    assert {role: held for role, held in status["timelockRoles"].items() if held} == {
        "PROPOSER_ROLE": [voters.governor],
        "EXECUTOR_ROLE": [voters.governor],
        "DEFAULT_ADMIN_ROLE": [voters.timelock],
    }
    assert await place.node("cluster", "proposals") == []

    grant = await voters.printed("role", "grant", "POLICY_ADMIN", who)
    propose = ("cluster", "propose", grant, "--reason", "they look after the policy")
    await place.refused(1, "has no vote", *propose)
    made = await voters.by(0, *propose)
    proposal = made["proposal"]
    assert made["does"] == [f"{who} gets the role POLICY_ADMIN"]
    await place.refused(1, "with the same reason", *propose, "--keystore", voters.key(0))
    await place.wait(1)
    await place.refused(1, "had no vote", "cluster", "vote", proposal, "for")
    await voters.vote(proposal, 0, 6, "for")
    await place.refused(1, "has already voted", "cluster", "vote", proposal, "against", "--keystore", voters.key(0))
    await voters.vote(proposal, 6, 11, "against")
    assert await voters.state(proposal) == ("Active", {"against": 5, "for": 6, "abstain": 0})
    await place.refused(1, "it is Active", "cluster", "schedule", proposal)

    await place.wait(VOTING_S)
    await place.refused(1, "it is Succeeded", "cluster", "vote", proposal, "for", "--keystore", voters.key(0))
    scheduled = await place.node("cluster", "schedule", proposal)
    (waiting,) = await place.node("cluster", "scheduled")
    assert (waiting["operation"], waiting["does"]) == (scheduled["operation"], made["does"])
    await place.refused(1, "may be executed in", "cluster", "execute", scheduled["operation"])
    await place.wait(DELAY_S + 1)
    assert (await place.node("cluster", "execute", scheduled["operation"]))["state"] == "Done"
    assert (await voters.state(proposal))[0] == "Done"
    assert who in (await place.node("role", "list"))["POLICY_ADMIN"]["holders"]

    take = await voters.printed("role", "revoke", "POLICY_ADMIN", who)
    lost = (await voters.by(3, "cluster", "propose", take, "--reason", "we want to"))["proposal"]
    await place.wait(1)
    await voters.vote(lost, 0, 5, "for")
    await voters.vote(lost, 5, 11, "against")
    await place.wait(VOTING_S)
    assert await voters.state(lost) == ("Defeated", {"against": 6, "for": 5, "abstain": 0})
    await place.refused(1, "it is Defeated", "cluster", "schedule", lost, "--keystore", voters.key(0))
    assert who in (await place.node("role", "list"))["POLICY_ADMIN"]["holders"]


async def test_organisations_come_and_go_by_vote(voters: Voters) -> None:
    place, gone, come = voters.place, voters.accounts[10], await voters.place.account()
    change = ("cluster", "propose", "--reason", "one for the other", "--admit", come, "--expel", gone)
    proposal = (await voters.by(10, *change))["proposal"]
    await place.wait(1)
    await voters.carry(proposal)
    assert (await place.node("cluster", "status"))["voters"] == sorted([*voters.accounts[:10], come])
    await place.wait(1)
    await place.refused(1, "has no vote", *change, "--keystore", voters.key(10))
    await place.refused(1, "has a vote already", *change, "--keystore", voters.key(0))


async def test_what_cannot_work_is_not_voted_on(voters: Voters, tmp_path: Path) -> None:
    place, who = voters.place, await voters.place.account()
    by = ("--reason", "why not", "--keystore", voters.key(0))
    await place.refused(1, "what is proposed", "cluster", "propose", *by)
    file = tmp_path / "wrong.json"
    for text, said in (("{", "no call"), ('{"transactions": []}', "no data"), ('{"transactions": [{"to": "0x1"}]}', "no data")):
        file.write_text(text)
        await place.refused(1, said, "cluster", "propose", str(file), *by)
    _, direct, _ = await place.veil("role", "grant", "POLICY_ADMIN", who, "--dir", str(place.home), "--print-call")
    assert json.loads(direct)["transactions"][0]["to"] == voters.timelock, "it would schedule, which the timelock may not"
    file.write_text(direct)
    await place.refused(1, f"--from {voters.timelock}", "cluster", "propose", str(file), *by)


async def test_another_organisation_cannot_make_a_proposal_first(voters: Voters) -> None:
    """It could cancel the proposal at once, and no proposal can be made twice."""
    place = voters.place
    propose = ("registry", "propose", await voters.printed("registry", "set-delay", str(EXPIRY_S)), "--reason", "more time")
    _, out, _ = await place.veil(*propose, "--dir", str(place.home), "--print-call", "--from", voters.accounts[0])
    (call,) = calls_of(out.encode())
    async with sending([place.chain.rpc_url], LocalSigner.load(Path(voters.key(1)))) as sender:
        with pytest.raises(Refused):
            await sender.send(call.to, call.data)
    made = await voters.by(0, *propose)
    assert [one["reason"] for one in (made, *await place.node("registry", "proposals"))] == ["more time"] * 2


async def test_an_accepted_proposal_expires(voters: Voters) -> None:
    place, made = voters.place, []
    for reason in ("never scheduled", "never executed"):
        made.append((await voters.by(0, "registry", "propose", "--reason", reason, "--expel", voters.accounts[10]))["proposal"])
        await place.wait(1)
        await voters.vote(made[-1], 0, 6, "for")
    await place.wait(VOTING_S + 1)
    operation = (await voters.by(0, "registry", "schedule", made[1]))["operation"]
    await place.wait(DELAY_S + EXPIRY_S + 1)
    assert [one["state"] for one in await place.node("registry", "proposals")] == ["Expired"] * 2
    assert await place.node("registry", "changes") == []
    await place.refused(1, "has expired", "registry", "schedule", made[0])
    await place.refused(1, "has expired", "registry", "execute", operation)
    await place.refused(1, "nothing to replace", "registry", "governor")


async def test_a_registry_without_votes_says_so(place: Place) -> None:
    await place.refused(1, "has no Governor", "cluster", "proposals")
    one = await place.account()
    deploy = ("cluster", "deploy", "--rpc", place.chain.rpc_url, "--keystore", str(place.admin))
    for more, said in (((f"{one},{one}",), "named twice"), ((one, "--proposer", one), "exclude each other")):
        code, _, err = await place.veil(*deploy, "--governor", *more)
        assert code != 0
        assert said in err
