"""The ceremony's page says how many organisations can decrypt as :mod:`veil.secrecy.placement.promises` computes it."""

import re
from pathlib import Path

from msgspec.structs import replace

from tests.unit.node.epochs.published import others, published
from tests.unit.secrecy.ceremony.joint_epochs import drafted, in_order
from veil.base.types import Address
from veil.model.wire.policy import NEW_CLUSTER
from veil.secrecy.placement.promises import nearest_limit, organisations_to_decrypt

PAGE = (Path(__file__).parents[3] / "docs" / "how-to" / "hold-a-ceremony.md").read_text()
ALONE, _ = published(*others())


def test_the_table_of_organisations() -> None:
    rows = re.findall(r"^\| (\d) of ([A-E, ]+) \| ([A-E, ]+) \| (\d) \|$", PAGE, re.MULTILINE)
    assert len(rows) >= 5
    for threshold, seats, dealers, said in rows:
        committee, dealing = (
            tuple(f"{one}{at}".encode() for at, one in enumerate(text.split(", "))) for text in (seats, dealers)
        )
        made = replace(drafted(others(), in_order()).epoch, dealers=dealing) if len(dealing) > 1 else ALONE
        epoch = replace(made, committee=committee, threshold=int(threshold))
        assert organisations_to_decrypt(epoch, lambda peer: Address(chr(peer[0]))) == int(said), (seats, dealers)


def test_the_limit_of_an_epoch_without_pads() -> None:
    (said,) = re.findall(r"without pads, a node is a candidate in at most (\d+) decisions", PAGE)
    assert nearest_limit(ALONE, NEW_CLUSTER, padded=False).allowed == int(said)
    assert nearest_limit(ALONE, NEW_CLUSTER, padded=True).allowed == ALONE.max_decryptions
