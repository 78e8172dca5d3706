"""Visits a web site that a node serves."""

import urllib.request
from pathlib import Path

from tests.e2e.cluster.dev_cluster import PATIENCE_S


def ask(node: Path, host: str) -> str:
    """What a client sees who was led to ``node``."""
    (ports,) = [line for line in (node / "node.env").read_text().splitlines() if line.startswith("VEIL_SITE_PORTS=")]
    request = urllib.request.Request(f"http://127.0.0.1:{ports.partition('=')[2].split(',')[0]}/", headers={"Host": host})
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return str(answer.read().decode().strip())
