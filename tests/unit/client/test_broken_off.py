"""A node that ends while it works on a change may have made it."""

import asyncio
from pathlib import Path

import pytest

from veil.client.api import ApiClient
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import Call
from veil.errors import NodeUnavailable, Unanswered


@pytest.mark.parametrize("method", ["DELETE", "PUT", "POST", "PATCH"])
async def test_the_outcome_is_unknown_only_once_the_node_has_had_the_request(tmp_path: Path, method: str) -> None:
    async def end(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        server.close()
        writer.close()

    server = await asyncio.start_unix_server(end, tmp_path / "s")
    async with ApiClient(KubeConfig(server=f"unix://{tmp_path}/s")) as api:
        for expected in (Unanswered, NodeUnavailable):
            with pytest.raises(NodeUnavailable) as raised:
                await api.send(Call(method=method, path="/note"))
            assert raised.type is expected
