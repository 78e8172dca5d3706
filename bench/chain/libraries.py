"""Measures what web3 costs a node, beside the paths that do without it: ``python -m bench.chain.libraries``.

It needs no chain. Times are CPU times, the least of several turns in which both sides alternate.
"""

import importlib
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import msgspec
import psutil
from eth_abi.abi import encode as abi_encode
from eth_utils.abi import event_abi_to_log_topic

from veil.cluster.chain import artifacts
from veil.cluster.chain.contract import calldata, routine_calldata
from veil.cluster.chain.endpoints.rpc import LogEntry
from veil.cluster.chain.events import logs

TURNS = 7
CALLS = 50


def measure_import(module: str) -> None:
    process = psutil.Process()
    before_bytes, before_s = process.memory_info().rss, time.process_time()
    importlib.import_module(module)
    grown_mib = (process.memory_info().rss - before_bytes) / 2**20
    print(f"import {module}: {time.process_time() - before_s:.2f} s, {grown_mib:.1f} MiB")


def cpu_ms(work: Callable[[], object]) -> float:
    before_s = time.process_time()
    for _ in range(CALLS):
        work()
    return (time.process_time() - before_s) * 1000 / CALLS


def compare(name: str, without: Callable[[], object], with_web3: Callable[[], object]) -> None:
    without_ms, with_ms = zip(*((cpu_ms(without), cpu_ms(with_web3)) for _ in range(TURNS)), strict=True)
    print(f"{name}: {min(without_ms):.3f} ms without web3, {min(with_ms):.3f} ms with it")


def compare_events() -> None:
    from veil.cluster.chain.provider import connect

    abi: Any = next(item for item in artifacts.load("VeilRegistry").abi if item.get("name") == "ObjectApplied")
    samples = {"bytes": bytes(500), "bytes32": bytes(32), "address": bytes(20)}
    indexed, others = ([part["type"] for part in abi["inputs"] if part["indexed"] == wanted] for wanted in (True, False))
    topics = [event_abi_to_log_topic(abi), *(abi_encode([kind], [samples.get(kind, 1)]) for kind in indexed)]
    log: Any = dict.fromkeys(("logIndex", "transactionIndex", "transactionHash", "address", "blockNumber"), "0x1") | {
        "blockHash": "0x" + "00" * 32,
        "topics": ["0x" + topic.hex() for topic in topics],
        "data": "0x" + abi_encode(others, [samples.get(kind, 1) for kind in others]).hex(),
    }
    event = connect(None).eth.contract(abi=[abi]).events.ObjectApplied()
    compare("decode an event", lambda: logs.decode(logs.parse(msgspec.convert(log, LogEntry))), lambda: event.process_log(log))


def main() -> None:
    importlib.import_module("veil.node.node")
    for module in ("veil.cluster.chain.accounts", "veil.cluster.chain.provider", "jsonschema"):
        measure_import(module)
    call = ("applyObject", 1, bytes(32), 1, bytes(500), 0)
    compare("encode a write", partial(routine_calldata, *call), partial(calldata, *call))
    compare_events()


if __name__ == "__main__":
    main()
