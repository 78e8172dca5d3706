"""What a node says of where it is reached: who tried, at which addresses, and whether anybody did."""

import pytest

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Reach, Trial
from veil.node.conditions.reachability import judge_reachability

PUBLIC, PRIVATE = "/ip4/203.0.113.7/tcp/4001", "/ip4/10.0.0.5/tcp/4001"
TOLD = (PUBLIC, PRIVATE)
A, B = PeerId(b"a" * 32), PeerId(b"b" * 32)


def trial(peer: PeerId, *reached: str) -> Trial:
    return Trial(peer, TOLD, reached)


@pytest.mark.parametrize(
    ("reach", "verdict"),
    [
        (Reach(), (False, "NotPublished", "no address")),
        (Reach(published=TOLD), (True, "NotTried", f"no member has tried to reach this node at {PUBLIC} and {PRIVATE} yet")),
        (
            Reach(published=TOLD, trials=(trial(B, PUBLIC), trial(A, PUBLIC))),
            (True, "ByPeers", f"peers reach this node at {PUBLIC}: a and b tried"),
        ),
        (
            Reach(published=TOLD, trials=(trial(A, PRIVATE), trial(B))),
            (True, "BySome", f"a reached this node at {PRIVATE}, but b did not reach it at {PUBLIC} and {PRIVATE}"),
        ),
        (
            Reach(published=TOLD, trials=(trial(A), trial(B))),
            (False, "ByNobody", f"a and b tried to reach this node at {PUBLIC} and {PRIVATE}, and nothing answered"),
        ),
    ],
)
def test_who_reached_the_node_where(reach: Reach, verdict: tuple[bool, str, str]) -> None:
    well, reason, message = judge_reachability(reach, lambda peer: peer[:1].decode())
    assert (well, reason) == verdict[:2]
    assert verdict[2] in message
