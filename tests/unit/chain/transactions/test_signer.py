"""Transactions signed here are byte for byte those of eth_account."""

import random

import pytest
from eth_account import Account

from veil.chain.transactions.signer import LocalSigner
from veil.types import Secret

pytestmark = pytest.mark.unit


@pytest.mark.parametrize("fees", [("maxFeePerGas", "maxPriorityFeePerGas"), ("gasPrice",)])
@pytest.mark.parametrize("to", ["0x" + "22" * 20, None])
async def test_a_signed_transaction_is_that_of_eth_account(to: str | None, fees: tuple[str, ...]) -> None:
    drawn = random.Random(7)
    for size in (0, 1, 55, 56, 700):
        key = drawn.randbytes(32)
        transaction = {
            **({"type": 2} if len(fees) == 2 else {}),
            "chainId": drawn.randrange(1, 2**32),
            "nonce": drawn.choice([0, 1, 127, 128, 70_000]),
            "gas": drawn.randrange(21_000, 10**7),
            **{name: drawn.choice([0, 1, 10**9, drawn.randrange(1, 2**70)]) for name in fees},
            "value": drawn.choice([0, 10**18]),
            "data": drawn.randbytes(size),
            **({"to": to} if to else {}),
        }
        theirs = Account.from_key(key).sign_transaction(transaction).raw_transaction
        assert await LocalSigner(Secret(key)).sign_transaction({**transaction, "from": "whoever"}) == bytes(theirs)
