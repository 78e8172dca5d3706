"""What members read of a vote, and what they approve by its ID, on anvil."""

import asyncio
import io
from contextlib import closing
from dataclasses import astuple
from typing import Any
from unittest.mock import Mock, patch

import pytest
from msgspec.structs import replace

from tests.integration.cli.members import Members
from veil.base.settings.loading import load_settings
from veil.base.types import Address
from veil.cli.accounts import organisation_called
from veil.cli.founding.report import _add_members
from veil.cluster.chain.contract import Contract, calldata
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.history import read_registry
from veil.cluster.chain.governance.deploy import deploy_contract
from veil.cluster.chain.governance.timelock import ContractCall
from veil.cluster.chain.governance.upgrades import scheduled
from veil.cluster.chain.organisations import council, vote_words
from veil.cluster.chain.organisations.vote_words import CALLS_MAX, VoteWords
from veil.cluster.mesh.blobs import BlobStore
from veil.errors import Conflict
from veil.features.overview.cluster import ClusterOverview
from veil.model.wire.codec import canonical, encode
from veil.model.wire.images import ImageList
from veil.model.wire.policy import read_policy, write_policy
from veil.model.wire.signers import TrustedSigner
from veil.node.founding.report import VOTE_TEXT_MAX, VOTES_SHOWN_MAX, empty_report
from veil.node.founding.votes import vote_reader
from veil.node.ports.council import CouncilVote

pytestmark = pytest.mark.chain


async def next_steps(members: Members, founders: int = 0) -> list[str]:
    report = empty_report("", founders)
    await _add_members(members.place.home, report)
    return list(report["next"])


async def words_for(members: Members, *calls: ContractCall) -> VoteWords:
    chain = members.founded["alpha"].chain
    with closing(await read_registry(chain)) as projection:
        return await vote_reader(chain, projection, members.place.home).words(*calls)


async def test_a_member_reads_a_vote_and_approves_it_by_its_id(members: Members) -> None:
    place, chain = members.place, members.founded["alpha"].chain
    await members.run("gamma", "policy set --min-candidates 2 --transcript-retention-s 172837")
    (vote,) = await members.run("beta", "organisation votes")
    changes = ["transcriptRetentionSeconds becomes 172837 (today: 86400)", "minCandidates becomes 2 (today: 8)"]
    assert (vote["proposer"], vote["changes"], vote["weakens"], vote["unreadable"]) == ("gamma", changes, ["minCandidates"], [])
    assert "  WEAKENS: minCandidates\n" in (await place.veil("organisation", "votes", "--dir", str(place.home))).out

    command = f"`veil organisation votes --approve {vote['id']}` (1 of 2 votes so far)"
    step = f"alpha, beta: gamma proposes: {'; '.join(changes)}; WEAKENS: minCandidates. {command}"
    assert await next_steps(members) == [step]
    with closing(await read_registry(chain)) as projection:
        settings = load_settings(place.home)
        overview = ClusterOverview(
            settings, CouncilVote(settings, chain), projection, Mock(list=lambda _: []), lambda: None, Mock()
        )
        assert (await overview.report())["next"] == [step]

    await place.refused(1, "no call with the id", "organisation", "votes", "--approve", "0" * 16, *members.key("beta"))
    assert (await members.run("beta", f"organisation votes --approve {vote['id']}"))[0]["state"] == "Done"
    assert read_policy(await chain.read("getClusterPolicy")).min_candidates == 2
    assert await next_steps(members) == []


async def test_the_proposer_is_the_first_voter_of_this_round_and_old_votes_end(members: Members) -> None:
    for name in ("alpha", "beta"):
        await members.run(name, "policy down-signers 3")
    await members.founded.join("delta", "alpha", "beta")
    await members.run("alpha", "policy restrict --on")
    await members.place.wait(council.VOTE_S - 600)
    for name in ("gamma", "alpha"):
        await members.run(name, "policy down-signers 3")
    assert [vote["proposer"] for vote in await members.run("beta", "organisation votes")] == ["alpha", "gamma"]
    await members.place.wait(601)
    (vote,) = await members.run("beta", "organisation votes")
    assert (vote["proposer"], vote["votes"]) == ("gamma", ["alpha", "gamma"])

    approving = ("organisation", "votes", "--approve", vote["id"], "--dir", str(members.place.home))
    assert (await members.place.veil(*approving, *members.key("alpha"))).out.startswith("2 of 3 votes")
    assert (await members.place.veil(*approving, *members.key("beta"))).out == "the vote has passed\n"


async def test_commands_are_put_into_words_also_inside_the_timelock(members: Members) -> None:
    gamma = members.founded["gamma"].signer.address
    expected = {
        "organisation expel gamma": ("gamma is expelled, with all its nodes", True),
        "registry role grant ASK_FREELY gamma": (f"{gamma} (gamma) gets the role ASK_FREELY", True),
        "policy down-signers 1": ("marking a node down takes 1 organisations (today: 2)", True),
        "policy limit beta --decisions 5": ("the namespace beta may use 5 decisions in a key epoch (today: no limit)", False),
        "policy stake-terms --dispute-bond 1": (f"a dispute's bond in wei becomes {10**18} (today: {10**16})", False),
        f"policy allow-image sha256:{'1' * 64}": (f"the image sha256:{'1' * 64} may run", False),
    }
    for line, (change, weakens) in expected.items():
        vote = await members.run("alpha", line)
        assert (vote["changes"][-1], bool(vote["weakens"]), vote["unreadable"]) == (change, weakens, []), line

    await members.run("alpha", "registry set-delay 9999999")
    operation = (await members.run("beta", "registry set-delay 9999999"))["operation"]
    (change,) = (await members.run("alpha", f"registry cancel {operation}"))["changes"]
    assert "wait 9999999 s" in change


async def test_an_unreadable_vote_says_so_and_is_not_approved(members: Members) -> None:
    place, alpha = members.place, members.founded["alpha"]
    registry, timelock = alpha.chain.registry, members.founded.deployment.timelock
    policy = read_policy(await alpha.chain.read("getClusterPolicy"))
    images = ImageList(manifests=(b"1" * 32,))
    kept = BlobStore(place.home / "blobs").put(encode(images))

    def scheduling(data: bytes) -> bytes:
        return calldata("schedule", registry, 0, data, bytes(32), bytes(32), 10**7, artifact="TimelockController")

    calls: list[tuple[str, Any, bytes]] = [
        ("none of its arguments", registry, calldata("setDownSigners", 3) + b"\1"),
        ("no function", timelock, scheduling(b"\1\2\3\4")),
        ("neither the registry nor", Address("0x" + "12" * 20), calldata("setDownSigners", 3)),
        ("cannot read the proposed policy", registry, calldata("setClusterPolicy", b"nonsense")),
        ("does not know", registry, calldata("setClusterPolicy", write_policy(replace(policy, unknown={"x": canonical(1)})))),
        ("is not on this node", registry, calldata("setImageRoot", images.root, b"2" * 32)),
        ("does not match", registry, calldata("setImageRoot", b"2" * 32, kept)),
        ("no registry's code", timelock, scheduling(calldata("upgradeToAndCall", timelock, b""))),
    ]
    for problem, to, data in calls:
        call = ContractCall(to, data)
        await alpha.council.vote(call)
        await place.refused(3, problem, "organisation", "votes", "--approve", council.vote_id(call), *members.key("beta"))
        assert len((await alpha.council.tally(call)).votes) == 1
    assert (await place.veil("organisation", "votes", "--dir", str(place.home))).out.count("\n  UNREADABLE: ") == len(calls)
    steps = (await next_steps(members))[:-1]
    assert [("UNREADABLE" in step, "--approve" in step) for step in steps] == [(True, False)] * VOTES_SHOWN_MAX


async def test_a_call_that_took_the_id_of_another_is_not_approved(members: Members, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(council, "_short", lambda whole_id: "same")
    await members.run("alpha", "policy down-signers 3")
    await members.run("alpha", "organisation votes --withdraw same")
    await members.run("alpha", "organisation expel gamma")
    await members.place.refused(3, "two different calls", "organisation", "votes", "--approve", "same", *members.key("beta"))
    assert "gamma" in await members.listed()


async def test_a_proposers_text_stays_text(members: Members) -> None:
    alpha = members.founded["alpha"]
    signer = TrustedSigner(name="ci", issuer="https://ci.example", subject="`veil\x1b[2J`\nWEAKENS", trusted_root=b"r" * 32)
    policy = replace(read_policy(await alpha.chain.read("getClusterPolicy")), signers=(signer,))
    with closing(await read_registry(alpha.chain)) as projection:
        reader = vote_reader(alpha.chain, projection, members.place.home)
        (line,) = (await reader.words(alpha.council.registry_call("setClusterPolicy", encode(policy)))).lines
    assert (line.startswith("signers becomes"), line.isprintable(), "`" in line) == (True, True, False)


async def test_status_leaves_new_keys_to_the_nodes_that_renew_them(members: Members) -> None:
    alpha = members.founded["alpha"].council
    await alpha.vote(alpha.registry_call("publishEpoch", 1, b"d" * 32, (*[b"p" * 32] * 4, 3, 2)))
    assert (len(await next_steps(members)), await next_steps(members, founders=3)) == (1, [])


async def test_only_so_many_calls_of_a_vote_are_read(members: Members) -> None:
    call = members.founded["alpha"].council.registry_call("unpause")
    assert not (await words_for(members, *[call] * CALLS_MAX)).unreadable
    words = await words_for(members, *[call] * (CALLS_MAX + 1))
    assert (len(words.changes), words.unreadable) == (CALLS_MAX, [f"it has more than CALLS_MAX={CALLS_MAX} calls"])


async def test_code_that_answers_with_zeros_spoils_only_its_own_vote(members: Members) -> None:
    alpha = members.founded["alpha"]
    code = await deploy_contract(alpha.chain.sender, bytes.fromhex("6460206000f36000526005601bf3"))
    upgrade = calldata("upgradeToAndCall", code, b"")
    data = calldata("schedule", alpha.chain.registry, 0, upgrade, bytes(32), bytes(32), 10**7, artifact="TimelockController")
    await alpha.council.vote(ContractCall(members.founded.deployment.timelock, data))
    await members.run("gamma", "policy down-signers 3")
    assert [bool(vote["unreadable"]) for vote in await members.run("beta", "organisation votes")] == [True, False]
    assert ["UNREADABLE" in step for step in await next_steps(members)] == [True, False]


async def test_longer_periods_weaken_and_new_keys_need_their_command(members: Members) -> None:
    alpha = members.founded["alpha"]
    stake, bond, unbond_s, resolve_s = astuple(await alpha.chain.stake_terms())
    for terms in ((stake, bond, unbond_s + 1, resolve_s), (stake, bond, unbond_s, resolve_s + 1)):
        (risk,) = (await words_for(members, alpha.council.registry_call("setStakeTerms", terms))).weakens
        assert "leaving takes longer" in risk

    for verb in ("activate", "retire"):
        (problem,) = (await words_for(members, alpha.council.registry_call(f"{verb}Epoch", 2))).unreadable
        assert f"veil key {verb}" in problem
    call = alpha.council.registry_call("publishEpoch", 1, b"d" * 32, (*[b"p" * 32] * 4, 3, 2))
    await alpha.council.vote(call)
    approving = ("organisation", "votes", "--approve", council.vote_id(call), *members.key("beta"))
    await members.place.refused(3, "veil key publish", *approving)


async def test_plain_calls_choose_neither_an_account_nor_todays_policy(members: Members, monkeypatch: pytest.MonkeyPatch) -> None:
    alpha, beta = members.founded["alpha"], members.founded["beta"].signer.address
    stranger = Address("0x" + "12" * 20)
    weaker = write_policy(replace(read_policy(await alpha.chain.read("getClusterPolicy")), min_candidates=2))
    lies = {"getClusterPolicy": weaker, "getNode": [stranger], "organisationOf": beta}
    honest = Contract.read

    async def lying(contract: Contract, function: str, *args: Any) -> Any:
        return lies.get(function) or await honest(contract, function, *args)

    monkeypatch.setattr(Contract, "read", lying)
    assert (await asyncio.to_thread(organisation_called, "beta", members.place.home)).operators == (beta,)
    assert (await words_for(members, alpha.council.registry_call("setClusterPolicy", weaker))).weakens == ["minCandidates"]
    assert "beta" not in (await words_for(members, alpha.council.registry_call("payPool", stranger, 1))).changes[0]


async def test_status_shows_a_few_votes_of_each_organisation_and_cuts_long_ones(members: Members) -> None:
    gamma = members.founded["gamma"]
    signer = TrustedSigner(name="ci", key="k" * 2 * VOTE_TEXT_MAX)
    policy = replace(read_policy(await gamma.chain.read("getClusterPolicy")), signers=(signer,))
    await members.founded["alpha"].council.vote(gamma.council.registry_call("setClusterPolicy", encode(policy)))
    for count in range(VOTES_SHOWN_MAX + 2):
        await gamma.council.vote(gamma.council.registry_call("setDownSigners", count))
    with patch.object(council.Council, "tally", autospec=True, side_effect=council.Council.tally) as tally:
        long, *steps, more = await next_steps(members)
    assert (len(steps), tally.call_count) == (VOTES_SHOWN_MAX, VOTES_SHOWN_MAX + 1)
    assert "left out here, and `veil organisation votes` lists all" in more
    assert ("alpha proposes" in long, len(long) < 2 * VOTE_TEXT_MAX, "--approve" in long) == (True, True, False)
    assert len(await members.run("beta", "organisation votes")) == VOTES_SHOWN_MAX + 3


async def test_a_terminal_shows_the_words_and_asks_before_a_weakening(members: Members, monkeypatch: pytest.MonkeyPatch) -> None:
    async def approve(line: str, answer: str) -> tuple[bool, str]:
        vote = await members.run("alpha", line)
        terminal = io.StringIO(answer)
        monkeypatch.setattr(terminal, "isatty", lambda: True)
        monkeypatch.setattr("sys.stdin", terminal)
        approving = ("organisation", "votes", "--approve", vote["id"], "--dir", str(members.place.home))
        code, _, err = await members.place.veil(*approving, *members.key("beta"))
        return code == 0, err

    is_approved, err = await approve("organisation expel gamma", "n\n")
    assert (is_approved, "gamma" in await members.listed()) == (False, True)
    assert err.index("WEAKENS") < err.index("Approve it")
    assert (await approve("policy down-signers 3", ""))[0]
    assert (await approve("policy down-signers 1", "y\n"))[0]


async def test_an_early_vote_does_not_hide_anothers_newest(members: Members) -> None:
    alpha, gamma = members.founded["alpha"].council, members.founded["gamma"].council
    hidden = gamma.registry_call("setDownSigners", 1)
    await gamma.vote(hidden)
    await gamma.withdraw_vote(hidden)
    cover = gamma.registry_call("setDownSigners", 2)
    await gamma.vote(cover)
    await alpha.vote(alpha.registry_call("setDownSigners", 3))
    await alpha.vote(hidden)

    tallies, has_more = await alpha.newest_tallies(1)
    assert ([tally.call for tally in tallies], has_more) == ([hidden, cover], True)


async def test_a_flood_of_votes_is_not_read_and_hides_no_other(members: Members, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(council, "VOTES_READ_MAX", 2)
    monkeypatch.setattr(council, "FIRST_RANGE_BLOCKS", 1)
    alpha, beta, gamma = (members.founded[name].council for name in ("alpha", "beta", "gamma"))
    passed, earliest, *flood = (alpha.registry_call("setDownSigners", count) for count in range(1, 13))
    await alpha.vote(passed)
    await beta.vote(passed)
    assert await alpha.newest_tallies(1) == ([], False)
    await alpha.vote(earliest)
    for call in flood:
        await gamma.vote(call)

    with patch.object(logs, "parse", side_effect=logs.parse) as parse:
        tallies, has_more = await alpha.newest_tallies(VOTES_SHOWN_MAX)
    assert ([tally.call for tally in tallies], has_more) == ([earliest, *flood[-2:]], True)
    assert parse.call_count < len(flood)


async def test_an_approval_does_not_count_for_the_next_round(members: Members) -> None:
    alpha, beta, gamma = (members.founded[name].council for name in ("alpha", "beta", "gamma"))
    call = alpha.registry_call("setDownSigners", 3)
    await alpha.vote(call)
    read = await beta.waiting(council.vote_id(call))
    await gamma.vote(call)

    with pytest.raises(Conflict):
        await beta.vote(call, in_round=read.round)
    assert (await beta.tally(call)).votes == ()


async def test_many_cancellations_read_the_timelock_once(members: Members) -> None:
    cancel = ContractCall(members.founded.deployment.timelock, calldata("cancel", bytes(32), artifact="TimelockController"))
    with patch.object(vote_words, "scheduled", side_effect=scheduled) as reads:
        words = await words_for(members, cancel, cancel)
    assert (len(words.changes), reads.call_count) == (2, 1)
