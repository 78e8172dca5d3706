"""A request to join comes from a stranger."""

from dataclasses import replace

import pytest

from veil.base.identity import Identity
from veil.base.types import Address
from veil.cluster.chain.organisations.requests import REQUEST_MAX_BYTES, JoinKind, JoinRequest, JoinTerms, sign_request
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import InvalidInput, Untrusted

TERMS = JoinTerms(chain_id=7, registry=Address("0x" + "11" * 20), kind=JoinKind.ORGANISATION, name="acme")


async def signed(host: str = "2001:db8::1") -> JoinRequest:
    return await sign_request(
        TERMS, ticket=LocalSigner.generate(), identity=Identity.generate(), account=LocalSigner.generate(), host=host
    )


async def test_only_its_exact_bytes_are_a_request() -> None:
    request = await signed()
    data = request.to_bytes()
    assert JoinRequest.from_bytes(data) == request
    odd = (replace(request, consent=bytes(REQUEST_MAX_BYTES)), replace(request, host="a\nb"))
    for wrong in (b"", data[:-1], data + b"\0", b"x" + data[1:], data[:43] + b"\xff" * 600, *(one.to_bytes() for one in odd)):
        with pytest.raises(Untrusted):
            JoinRequest.from_bytes(wrong)


async def test_the_digest_binds_the_cluster_the_kind_and_the_name() -> None:
    request = await signed()
    others = (
        replace(TERMS, chain_id=8),
        replace(TERMS, registry=request.account),
        replace(TERMS, kind=JoinKind.NODE),
        replace(TERMS, name="other"),
    )
    assert request.digest(TERMS) not in map(request.digest, others)


@pytest.mark.parametrize("host", ["", "host:4001", "a,b", 'fe80::1%"\n'])
async def test_a_host_is_a_name_or_an_address(host: str) -> None:
    with pytest.raises(InvalidInput):
        await signed(host)
