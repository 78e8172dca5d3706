"""Collects all that the operator of one node can read: the chain, its files and logs, its API, and what it was sent."""

import json
import os
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from bench.mesh.captures import read_capture
from tests.e2e.cluster.chain_state import unhexed
from tests.e2e.cluster.dev_cluster import Cluster
from veil.api.kinds import KINDS
from veil.base.identity import parse_peer_id
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import NODES
from veil.client.requests import LENDING_PATH, Call

CAPTURE = "capture.bin"

FILE_MAX_BYTES = 256 << 20
"""Only the image of the guests' file system is larger. Its files are read where it is mounted."""

_REPORTS = ("/metrics", LENDING_PATH, f"{NODES.prefix}/overview", f"{NODES.prefix}/usage")


def client_of(cluster: Cluster, node: str) -> BlockingClient:
    return BlockingClient(unix_config(Path(cluster.members[node]["directory"], "api.sock")))


class Knowledge:
    """Leaves out the blocks, files and messages from before its creation."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._since_s = time.time()
        self._first_block = self._newest_block()
        captures = (Path(node["directory"], CAPTURE) for node in cluster.members.values())
        self._offsets = {file: file.stat().st_size for file in captures}

    def of(self, node: str) -> Iterator[tuple[str, bytes]]:
        """Yields each source's name and bytes. A name begins with chain, file, api or message."""
        yield "chain", self._chain()
        yield from self._files(node)
        yield from self.answers(node)
        yield from self._messages(node)

    def answers(self, node: str) -> Iterator[tuple[str, bytes]]:
        with client_of(self._cluster, node) as client:
            for path in (*{kind.resource.path() for kind in KINDS}, *_REPORTS):
                yield f"api {path}", b"".join(client._pieces(Call(method="GET", path=path)))

    def _newest_block(self) -> int:
        return int(self._cluster.ask_chain("eth_blockNumber"), 16)

    def _chain(self) -> bytes:
        """Returns all transactions, also refused ones, and all events."""
        ask, numbers = self._cluster.ask_chain, range(self._first_block, self._newest_block() + 1)
        blocks = [ask("eth_getBlockByNumber", hex(number), True) for number in numbers]
        return unhexed(json.dumps([blocks, ask("eth_getLogs", {"fromBlock": hex(self._first_block)})]).encode())

    def _files(self, node: str) -> Iterator[tuple[str, bytes]]:
        top = Path(self._cluster.members[node]["directory"])
        paths = [Path(folder, name) for folder, folders, files in os.walk(top) for name in (*folders, *files)]
        yield "file names", b"\n".join(map(bytes, paths))
        for path in paths:
            with suppress(FileNotFoundError):
                is_new = path.is_file() and not path.is_symlink() and path.stat().st_mtime >= self._since_s
                if is_new and path.name != CAPTURE and 0 < path.stat().st_size <= FILE_MAX_BYTES:
                    yield f"file {path.relative_to(top)}", path.read_bytes()

    def _messages(self, node: str) -> Iterator[tuple[str, bytes]]:
        with client_of(self._cluster, node) as client:
            peer = parse_peer_id(client.get(NODES, node)["status"]["peerID"])
        received = defaultdict(list)
        for file, offset in self._offsets.items():
            for record in read_capture(file, offset):
                if record.receiver == peer:
                    received[record.protocol].append(record.content)
        for protocol, contents in received.items():
            yield f"message {protocol}", b"".join(contents)
