"""Whose word counts for whom, and for how long."""

from typing import Any

import pytest
from msgspec import structs

from veil.base.identity import Identity
from veil.base.types import ClusterId, Secret
from veil.errors import Forbidden, SignatureInvalid, WireInvalid
from veil.host.services.tickets import CLOCKS_S, STEP_S, TICKET_S, check, issue_ticket
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.network_policies import CLOSED, EncodedPolicies
from veil.model.wire.objects import object_id
from veil.model.wire.peers.patches import Patch, PatchStep
from veil.model.wire.peers.services import (
    OPEN_MAX_BYTES,
    NamedService,
    PreparedAnswer,
    ReadyReplica,
    ServiceOpen,
    ServicesAnswer,
    ServicesPatch,
    ServiceWorkload,
    encoded_patch,
)
from veil.model.wire.signed import Signed, sign

HOME, CLIENT, SERVER, OTHER = (Identity(Secret(bytes([number]) * 32)) for number in range(1, 5))
CLUSTER = ClusterId(b"c" * 32)
NOW_S = 1_700_000_000.0
DB = object_id("team-a", "db")


def opened(
    *, ticket: Signed | None = None, by: Identity = CLIENT, at: Identity = SERVER, now_s: float = NOW_S, **changed: Any
) -> ServiceOpen:
    fields = {"to": SERVER.peer_id, "at_s": int(NOW_S), "object_id": DB, "generation": 1, "replica": 0, "port": 5432}
    fields |= {"protocol": "TCP", "workload": "w" * 63, "client": ""} | changed
    ticket = ticket or issue_ticket(HOME, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S)
    data = encode(sign(by, CLUSTER, ServiceOpen(ticket=ticket, **fields)))
    assert len(data) < OPEN_MAX_BYTES
    members = {one.peer_id for one in (HOME, CLIENT, SERVER)}
    homes = {DB[:16]: (HOME.peer_id,)}
    peer, asked = check(data, cluster=CLUSTER, me=at.peer_id, now_s=now_s, members=members, homes=lambda of: homes.get(of, ()))
    assert peer == by.peer_id
    return asked


def test_a_member_with_a_home_nodes_word_is_let_in() -> None:
    assert opened().port == 5432
    assert opened(now_s=NOW_S + CLOCKS_S).replica == 0


def test_a_ticket_holds_for_an_hour_and_is_the_same_for_a_while() -> None:
    first = issue_ticket(HOME, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S // STEP_S * STEP_S)
    assert first == issue_ticket(HOME, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S // STEP_S * STEP_S + STEP_S - 1)
    assert opened(ticket=first, now_s=NOW_S + TICKET_S, at_s=int(NOW_S) + TICKET_S)


@pytest.mark.parametrize(
    "wrong",
    [
        {"ticket": issue_ticket(CLIENT, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S)},
        {"ticket": issue_ticket(HOME, CLUSTER, DB[:16], SERVER.peer_id, NOW_S)},
        {"ticket": issue_ticket(HOME, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S - 2 * TICKET_S)},
        {"object_id": object_id("team-b", "db")},
        {
            "ticket": issue_ticket(HOME, CLUSTER, object_id("team-b", "")[:16], CLIENT.peer_id, NOW_S),
            "object_id": object_id("team-b", "db"),
        },
        {"by": OTHER, "ticket": issue_ticket(HOME, CLUSTER, DB[:16], OTHER.peer_id, NOW_S)},
        {"at": HOME},
        {"now_s": NOW_S + CLOCKS_S + 1},
    ],
    ids=["self-signed", "another's", "run-out", "another-namespace", "no-home", "no-member", "another-node", "replayed"],
)
def test_who_is_refused(wrong: dict[str, Any]) -> None:
    with pytest.raises(Forbidden):
        opened(**wrong)


def test_what_was_changed_or_is_too_long_is_refused() -> None:
    ticket = issue_ticket(HOME, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S)
    with pytest.raises(SignatureInvalid):
        opened(ticket=structs.replace(ticket, signature=bytes(64)))
    with pytest.raises(WireInvalid):
        check(bytes(OPEN_MAX_BYTES + 1), cluster=CLUSTER, me=SERVER.peer_id, now_s=NOW_S, members=(), homes=lambda of: ())


@pytest.mark.parametrize("count", [0, 1, 7, 40])
def test_an_answers_size_tells_little(count: int) -> None:
    ready = tuple(ReadyReplica(peer=SERVER.peer_id, generation=1, replica=number) for number in range(count))
    behind = ServiceWorkload(name="db", targets=(5432,), udp_targets=(), ready=ready)
    services = (NamedService(name="db", ports=(5432,), udp_ports=(), named=(), workloads=(behind,)),)
    ticket = issue_ticket(HOME, CLUSTER, DB[:16], CLIENT.peer_id, NOW_S)
    prepared = PreparedAnswer(services, [*map(encode, services)], None)
    patch = Patch(digest=prepared.shared_digest, steps=(PatchStep(start=0, end=0, added=b"".join(prepared.shared_pieces)),))
    data = encoded_patch(patch, ticket)
    assert len(data) % 1024 == 0
    assert structs.replace(decode(data, ServicesPatch), padding=b"") == ServicesPatch(patch=patch, ticket=ticket)


@pytest.mark.parametrize("count", [0, 23, 24, 255, 256])
def test_a_prepared_answer_has_the_canonical_bytes_and_their_digest(count: int) -> None:
    """CBOR writes these lengths of an array in three ways."""
    one = NamedService(name="db", ports=(5432,), udp_ports=(), named=(), workloads=())
    prepared = PreparedAnswer([one] * count, [encode(one)] * count, EncodedPolicies((), tuple(map(encode, CLOSED.policies))))
    answer = decode(b"".join(prepared.shared_pieces), ServicesAnswer)
    assert (answer.services, answer.policies, answer.ticket) == ((one,) * count, CLOSED, None)
    assert prepared.shared_digest == sha256(encode(answer))
