"""Walks every order of update, vote, restart, restore and join, for three honest machines and one that may lie.

The choices, introductions and admissions are the product's. Blocks are modelled: a liar can withhold them, but forges none.
The vote comes once the honest machines are updated, and one of them always keeps its blocks.
"""

from collections.abc import Callable, Iterator
from itertools import combinations, product
from pathlib import Path
from typing import NamedTuple
from unittest.mock import AsyncMock, Mock

import pytest

from tests.unit.cluster.members_chain.machines import ADDRESSES, CHAIN, MEMBER, OWN, STRANGER
from veil.base.identity import Identity
from veil.cluster.members_chain import port
from veil.cluster.members_chain.application import ChainApplication
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.peers import ChainPeers
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.rules.introductions import connection_key
from veil.cluster.members_chain.rules.key_choice import KeyChoice, first_choice, next_choice
from veil.cluster.members_chain.service import ChainService

OLD, PEER, UNDECIDED, FINAL = KeyChoice
NO_BLOCKS, SOME_BLOCKS, ALL_BEFORE_VOTE, VOTE = range(4)
LIES = [[], *([choice] for choice in KeyChoice)]


class Machine(NamedTuple):
    choice: KeyChoice
    blocks: int


Cluster = tuple[Machine, ...]


def cluster_of(*machines: Machine) -> Cluster:
    return tuple(sorted(machines, key=lambda machine: (machine.choice.value, machine.blocks)))


def is_admitted(caller: Identity, choice: KeyChoice, receiver: KeyChoice) -> bool:
    id = comet_id((connection_key(caller) if choice.is_own else caller).peer_id)
    if receiver is OLD:
        return id in ADDRESSES
    files = Mock(read_peers=dict)
    calling, called = (ChainPeers(files, Mock(), node, CHAIN) for node in (caller, OWN))
    calling.choice = choice
    called.choice = receiver
    application = Mock(member_ids=set(ADDRESSES), _files=files, _machine_of=called.machine_of)
    application.admits_machine = lambda machine: ChainApplication.admits_machine(application, machine)
    if choice is not OLD:
        called.answer(calling._introduction(comet_id(OWN.peer_id)), application.admits_machine)
    return ChainApplication.admits(application, id)


class Model:
    def __init__(self, choose: Callable[..., KeyChoice]) -> None:
        self.choose = choose
        self.links = set()
        for pair in product(KeyChoice, repeat=2):
            assert not is_admitted(STRANGER, *pair), "a stranger is admitted"
            if is_admitted(MEMBER, *pair) and is_admitted(MEMBER, *reversed(pair)):
                self.links.add(pair)

    def look(self, machine: Machine, reached: Cluster, lie: list[KeyChoice], newest: int) -> Machine:
        if machine.choice is OLD:
            return machine
        honest = [other.choice for other in reached]
        choice = self.choose(machine.choice, honest + lie, has_vote=machine.blocks == VOTE, is_current=machine.blocks == newest)
        assert choice is not FINAL or newest == VOTE, "final before the vote"
        if machine.blocks == VOTE or machine.choice is FINAL or (machine.choice is UNDECIDED and FINAL in honest):
            assert choice.is_own, "the peer key is handed over"
        return Machine(choice, machine.blocks)

    def steps(self, cluster: Cluster) -> Iterator[Cluster]:
        newest = max(machine.blocks for machine in cluster)
        if len(cluster) < 3:  # join
            yield cluster_of(*cluster, Machine(first_choice(PEER, needs_blocks=True), NO_BLOCKS))
        for index, machine in enumerate(cluster):
            others = cluster[:index] + cluster[index + 1 :]
            stored = PEER if machine.choice is OLD else machine.choice
            restarted = first_choice(stored, needs_blocks=machine.blocks == NO_BLOCKS)
            yield cluster_of(*others, Machine(restarted, machine.blocks))  # update or restart
            if any(other.blocks == newest for other in others):  # restore, from an old or a new backup
                for saved in (PEER, stored):
                    yield cluster_of(*others, Machine(first_choice(saved, needs_blocks=True), NO_BLOCKS))
            if machine.blocks < newest or (newest < VOTE and all(other.choice is not OLD for other in cluster)):
                yield cluster_of(*others, Machine(machine.choice, machine.blocks + 1))  # catch up, or vote
            for reached, lie in product({(), others[:1], others[1:], others}, LIES):
                yield cluster_of(*others, self.look(machine, reached, lie, newest))

    def check_that_it_settles(self, cluster: Cluster, lie: list[KeyChoice]) -> None:
        machines = list(cluster)
        newest = max(machine.blocks for machine in cluster)
        for _ in range(4 * len(machines)):
            machine = machines.pop(0)
            blocks = max(other.blocks for other in (machine, *machines) if (machine.choice, other.choice) in self.links)
            machines.append(self.look(Machine(machine.choice, blocks), tuple(machines), lie, newest))
        choices = [machine.choice for machine in machines]
        if lie == [FINAL] and [choice for choice in choices if choice is not UNDECIDED] == [OLD]:
            return  # one word against one: the machine waits for the update, which is another state of the walk
        assert self.links.issuperset(combinations(choices, 2)), f"cut off: {cluster}, {lie}"
        assert newest < VOTE or set(choices) == {FINAL}

    def walk(self) -> set[Cluster]:
        waiting = [(Machine(OLD, ALL_BEFORE_VOTE),) * count for count in (1, 2, 3)]
        seen = set(waiting)
        for cluster in waiting:
            for lie in LIES:
                self.check_that_it_settles(cluster, lie)
            news = set(self.steps(cluster)) - seen
            seen |= news
            waiting += news
        return seen


def test_every_order_is_safe_and_ends_connected() -> None:
    assert (Machine(FINAL, VOTE),) * 3 in Model(next_choice).walk()


@pytest.mark.parametrize(
    ("claim", "conclusion", "fault"),
    [(FINAL, FINAL, "before the vote"), (FINAL, UNDECIDED, "cut off"), (OLD, PEER, "handed over")],
)
def test_a_twin_that_believes_one_member_is_caught(claim: KeyChoice, conclusion: KeyChoice, fault: str) -> None:
    def choose(choice: KeyChoice, others: list[KeyChoice], **blocks: bool) -> KeyChoice:
        believes = choice is UNDECIDED and claim in others and not blocks["has_vote"]
        return conclusion if believes else next_choice(choice, others, **blocks)

    with pytest.raises(AssertionError, match=fault):
        Model(choose).walk()


def test_a_twin_that_admits_every_introduced_key_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ChainApplication, "admits_machine", lambda *_: True)
    with pytest.raises(AssertionError, match="stranger"):
        Model(next_choice).walk()


@pytest.mark.parametrize(("claim", "is_voted"), list(product([PEER, UNDECIDED, FINAL], [False, True])))
async def test_only_the_registry_makes_the_choice_final(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, claim: KeyChoice, is_voted: bool
) -> None:
    files = ChainFiles(tmp_path)
    files.write_peers(ADDRESSES)
    member = ChainPeers(files, Mock(), MEMBER, CHAIN)
    member.choice = claim
    monkeypatch.setattr(port, "ask", AsyncMock(side_effect=lambda _, request: member.answer(request, bool)))
    service = object.__new__(ChainService)
    service._files = files
    service._genesis = Mock(has_own_keys=False)
    service._registry = Mock(least_version=AsyncMock(return_value=(0, 9, 0)))
    for number in (0, 99):  # it restarts while it catches up
        service._peers = ChainPeers(files, Mock(), OWN, CHAIN)
        service._geth = Mock(block=AsyncMock(return_value=Mock(number=number)))
        await service._choose_key()
        assert service._peers.choice is UNDECIDED
        assert not files.own_keys.exists()
    assert await service._peers.others_choices() == [claim]
    if is_voted:
        service._registry.least_version.return_value = (0, 10, 0)
    assert await service._review_key(is_current=True) != is_voted
    assert files.read_key_choice() is (FINAL if is_voted else PEER)
