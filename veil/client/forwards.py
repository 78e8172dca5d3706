"""Forwards one connection to an Instance's port over a WebSocket: the client's side of Kubernetes' v5.channel.k8s.io."""

import asyncio
import contextlib

import aiohttp

from veil.base.concurrency.task_set import cancel_and_wait
from veil.client.execs import CLOSE, open_socket
from veil.client.kinds import INSTANCES
from veil.client.kubeconfig import KubeConfig
from veil.errors import ContainerFailed

DATA = 0
ERROR = 1
PIECE_BYTES = 32 * 1024


async def forward(
    config: KubeConfig, namespace: str, instance: str, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    """Carry a connection that was accepted here to its end. Raises ContainerFailed, and what the API answers with."""
    path = f"{INSTANCES.path(namespace, instance, 'portforward')}?ports={port}"
    async with open_socket(config, path) as socket:
        sending = asyncio.create_task(_send(socket, reader))
        begun = set()
        try:
            async for message in socket:
                if message.type is not aiohttp.WSMsgType.BINARY or not message.data:
                    continue
                channel = message.data[0]
                data = message.data[1:]
                if channel not in begun:  # each channel begins with the port's number
                    begun.add(channel)
                elif channel == ERROR:
                    raise ContainerFailed(data.decode(errors="replace"))
                else:
                    writer.write(data)
                    await writer.drain()
        finally:
            await cancel_and_wait(sending)


async def _send(socket: aiohttp.ClientWebSocketResponse, reader: asyncio.StreamReader) -> None:
    with contextlib.suppress(ConnectionError):
        while data := await reader.read(PIECE_BYTES):
            await socket.send_bytes(bytes([DATA]) + data)
        await socket.send_bytes(bytes([CLOSE, DATA]))
