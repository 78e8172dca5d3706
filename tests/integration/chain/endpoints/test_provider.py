"""web3 over Veil's endpoints, against a server whose answers the test chooses."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from eth_abi.abi import encode as abi_encode

from veil.base.types import Address
from veil.cluster.chain.contract import Contract, calldata, routine_calldata
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.queries import code_at
from veil.errors import ChainUnavailable, Refused

pytestmark = pytest.mark.chain

ACCOUNT = Address("0x" + "ab" * 20)
THREE = {"result": f"0x{3:064x}"}
OFFCHAIN_LOOKUP = "0x556f1830"


@asynccontextmanager
async def serving(*answers: dict[str, Any]) -> AsyncIterator[tuple[Endpoints, list[str]]]:
    """Yields one endpoint for each answer, and the methods that they were asked."""
    methods: list[str] = []

    async def answer(request: web.Request) -> web.Response:
        methods.append((await request.json()).get("method"))
        return web.json_response({"id": 0} | answers[int(request.match_info["index"])])

    app = web.Application()
    app.router.add_post("/{index}", answer)
    async with TestServer(app) as server:
        endpoints = Endpoints([str(server.make_url(f"/{index}")) for index in range(len(answers))], ACCOUNT)
        try:
            yield endpoints, methods
        finally:
            await endpoints.close()


async def test_a_view_is_one_request() -> None:
    async with serving(THREE) as (endpoints, methods):
        assert await Contract(endpoints, ACCOUNT).read("downSigners") == 3
    assert methods == ["eth_call"]


@pytest.mark.parametrize("result", [7, True, None, "", "0xzz", "0x12\n", {}, ["0x12"]])
async def test_an_endpoint_with_a_malformed_result_is_left(result: Any) -> None:
    async with serving({"result": result}, {"result": "0x6001"}) as (endpoints, _):
        assert await code_at(endpoints, ACCOUNT) == b"\x60\x01"


@pytest.mark.parametrize("result", ["0x", "0x12", f"0x{32:064x}" + "ff" * 32])
async def test_a_result_that_does_not_fit_the_view_is_reported(result: str) -> None:
    async with serving({"result": result}) as (endpoints, _):
        with pytest.raises(ChainUnavailable, match="no value for getClusterPolicy"):
            await Contract(endpoints, ACCOUNT).read("getClusterPolicy")


async def test_a_url_that_a_contract_names_is_not_fetched() -> None:
    async with serving(THREE) as (gateway, fetched):
        lookup = abi_encode(["address", "string[]", "bytes", "bytes4", "bytes"], [ACCOUNT, list(gateway.urls), b"", b"back", b""])
        revert = {"code": 3, "message": "execution reverted", "data": OFFCHAIN_LOOKUP + lookup.hex()}
        async with serving({"error": revert}) as (endpoints, _):
            with pytest.raises(Refused, match=OFFCHAIN_LOOKUP):
                await Contract(endpoints, ACCOUNT).read("downSigners")
    assert fetched == []


async def test_a_name_in_place_of_an_address_is_not_resolved() -> None:
    async with serving(THREE) as (endpoints, methods):
        with pytest.raises(ValueError, match="hex"):
            await Contract(endpoints, ACCOUNT).read("hasRole", bytes(32), "name.eth")
    assert methods == []


@pytest.mark.parametrize(
    ("artifact", "function", "args"),
    [
        ("VeilRegistry", "applyObjects", [[]]),
        ("VeilRegistry", "found", [ACCOUNT, ACCOUNT, (0, b"short", bytes(32), ACCOUNT, b"")]),
        ("VeilGovernor", "propose", [[ACCOUNT], [0], [b""], ACCOUNT]),
    ],
)
def test_web3_encodes_lower_case_addresses_and_short_words_as_the_abi_says(artifact: str, function: str, args: list[Any]) -> None:
    assert calldata(function, *args, artifact=artifact) == routine_calldata(function, *args, artifact=artifact)
