"""Searches bytes for what would tell of the cluster's machines: how many, their names and addresses, or how full they are."""

import re
import subprocess
from pathlib import Path

from bench.kubernetes.daemons import PODS, SERVICES
from bench.kubernetes.router import PRIVATE
from bench.kubernetes.storage import STORAGE_CLASS

_INNER = (PRIVATE, PODS, SERVICES)
_PREFIXES = [".".join(str(network.network_address).split(".")[: network.prefixlen // 8]) for network in _INNER]
_TRACE = re.compile(
    "|".join(
        [
            r"\bnode-\d\b",
            *(rf"\b{re.escape(prefix)}(?:\.\d+)+" for prefix in _PREFIXES),
            rf"\b{STORAGE_CLASS}-\d+",
            r"\d+/\d+ nodes",
            r"node\(s\)",
            r"Insufficient (?:cpu|memory|ephemeral-storage)",
            r"[Pp]reempt(?:ion:|ed by)",
            r"exceeded quota",
            r"veil-room-\d+",
        ]
    ).encode()
)
_HEXADECIMAL = re.compile(rb"0x((?:[0-9a-f]{2}){6,})")


def traces_in(data: bytes) -> set[str]:
    """Looks into hexadecimal text too, which is how a transaction travels to the chain."""
    decoded = (bytes.fromhex(digits.decode()) for digits in _HEXADECIMAL.findall(data))
    return {found.decode() for part in (data, *decoded) for found in _TRACE.findall(part)}


def inner_packets(capture: Path) -> list[str]:
    """Returns the packets that have the address of a machine or of a pod in their header.

    A Service's address names neither. Kubernetes sends a packet for it along the default route until kube-proxy has its rule.
    """
    return packets(capture, f"net {PRIVATE} or net {PODS}")


def packets(capture: Path, which: str) -> list[str]:
    """``which`` is a filter of tcpdump. The last packet of a running capture may be cut off, which is no error here."""
    read = subprocess.run(["tcpdump", "-nq", "-r", str(capture), which], capture_output=True, text=True)
    assert read.returncode == 0 or "truncated" in read.stderr, read.stderr
    return read.stdout.splitlines()
