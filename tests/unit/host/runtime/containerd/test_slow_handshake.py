"""A busy containerd has a call's whole deadline to answer a new connection."""

import socket
from pathlib import Path

import grpc
import pytest

from veil.errors import RuntimeUnavailable
from veil.host.runtime.containerd.connection import ContainerdConnection


async def test_only_the_deadline_ends_the_wait_for_a_handshake(tmp_path_factory: pytest.TempPathFactory) -> None:
    path = Path(tmp_path_factory.mktemp("c"), "s")
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(path))
        silent.listen()
        connection = ContainerdConnection(path, "veil")
        with pytest.raises(RuntimeUnavailable) as raised:
            await connection.call("namespaces", "Get", name="veil", deadline_s=0.5)
        await connection.close()
    assert raised.value.__cause__.code() is grpc.StatusCode.DEADLINE_EXCEEDED
