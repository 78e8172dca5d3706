"""A key in memory signs transactions in the form that the sender gives them."""

import pytest
from eth_account import Account

from veil.cluster.chain.transactions.fees import Fees
from veil.cluster.chain.transactions.signer import LocalSigner

pytestmark = pytest.mark.unit


@pytest.mark.parametrize("fees", [Fees(7, 1), Fees(0, None)])
@pytest.mark.parametrize("to", ["0x" + "ab" * 20, None])
async def test_calls_and_deployments_are_signed_with_either_kind_of_fees(to: str | None, fees: Fees) -> None:
    signer = LocalSigner.generate()
    transaction = {**fees.fields, "chainId": 5, "nonce": 0, "gas": 21_000, "value": 0, "data": b"data", "from": signer.address}
    raw = await signer.sign_transaction(transaction | ({"to": to} if to else {}))
    assert Account.recover_transaction(raw) == signer.address
    assert raw.startswith(b"\x02") == (fees.tip is not None)
    assert (b"\xab" * 20 in raw) == (to is not None)
