"""A capture of everything that nodes give to each other, of shared stores and of logs has no capacity or demand figure.

The capture is taken before transport encryption and before a message is sealed to its own receiver; what is sealed to
somebody else stays sealed, as it does for the receiver.
"""

import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from tests.e2e.cluster.chain_state import stored_bytes
from tests.e2e.cluster.dev_cluster import PATIENCE, Cluster
from tests.e2e.cluster.full_rounds import IN_A_ROUND
from tests.e2e.cluster.names import IS_FOUNDED, SECOND
from tests.waiting import eventually
from veil.base.types import public_name

pytestmark = [pytest.mark.e2e]

DEMAND_CPU_MILLI = 73
DEMAND_MEMORY_BYTES = 71_234_567
DEMANDS = {"secret": DEMAND_MEMORY_BYTES, "other": 68_456_321, "third": 69_713_459}
"""Four given bytes are in n random ones with a chance of n / 2**32, which is 20 % in a gigabyte of keys and ciphertexts.

So a demand is searched only in what is written after it was applied, which is about 1 MB. Even in 10 MB one is there by chance,
in either byte order, in 2 * 1e7 / 2**32 = 0.5 % of all runs, and all three in 1e-7. A node that leaks demands leaks all three.
"""


def encodings(figure: int) -> Iterator[bytes]:
    """How a figure could be written: decimal, hexadecimal, binary of several widths, CBOR, MessagePack-like prefixes."""
    yield str(figure).encode()
    if figure >= 1 << 24:
        for width in (4, 8):
            for order in ("little", "big"):
                if figure < 1 << (8 * width):
                    yield figure.to_bytes(width, order)  # type: ignore[arg-type]
        yield f"{figure:x}".encode()


def shared(cluster: Cluster) -> dict[Path, bytes]:
    """What is given to others or may be read by others: captures, logs, blobs, the chain's state."""
    files: list[Path] = []
    for node in cluster.members.values():
        directory = Path(node["directory"])
        files += [directory / "capture.bin", *directory.glob("*.log")]
        for path in (directory / "blobs").rglob("*"):
            with suppress(FileNotFoundError):
                if path.is_file() and path.stat().st_size < 4_000_000:
                    files.append(path)
    found = {cluster.directory / "chain": stored_bytes(cluster.directory)}
    for file in files:
        with suppress(FileNotFoundError):
            found[file] = file.read_bytes()
    return found


def newly_found(figure: int, before: dict[Path, bytes], after: dict[Path, bytes]) -> list[tuple[bytes, Path]]:
    """Returns each encoding that a file has more often than before."""
    found = []
    for file, data in after.items():
        old = before.get(file, b"")
        start = len(old) if data.startswith(old) else 0
        found += [(needle, file) for needle in encodings(figure) if data.count(needle, start) > old.count(needle, start)]
    return found


def test_no_figure_leaves_a_node(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    before = shared(cluster)
    for name, memory in DEMANDS.items():
        file = manifest(name, replicas=2, cpu=f"{DEMAND_CPU_MILLI}m", memory=str(memory), extra=IN_A_ROUND)
        cluster.veil("apply", "-f", str(file))
    cluster.veil("wait", *(f"workload/{name}" for name in DEMANDS), "--for=condition=Available", "--timeout", PATIENCE)
    seen = shared(cluster)
    captured = sum(len(data) - len(before[file]) for file, data in seen.items() if file.name == "capture.bin")
    assert captured > 100_000, "the capture is nearly empty: it proves nothing"
    demands = {figure: newly_found(figure, before, seen) for figure in DEMANDS.values()}
    assert not all(demands.values()), demands
    # A capacity has no second figure to confirm it. Only a node with less than 4 GiB has one of four bytes, which is left out.
    # The others have eight bytes or more: 1e9 / 2**64 = 5e-11 in a gigabyte.
    machine = psutil.virtual_memory().total
    capacities = [needle for figure in (machine, machine // len(cluster.members)) for needle in encodings(figure)]
    assert not [(needle, file) for needle in capacities for file, data in seen.items() if len(needle) > 4 and needle in data]
    cluster.veil("delete", "workload", *DEMANDS)
    eventually(lambda: not any(cluster.all_containers().values()), what="no container left")


@pytest.mark.parametrize("needle", list(encodings(DEMAND_MEMORY_BYTES)), ids=bytes.hex)
def test_the_search_finds_a_new_figure_and_no_old_one(needle: bytes) -> None:
    old, file = b"junk" + needle + b"junk", Path("file")
    for appended_or_rewritten in (old + needle, needle + old):
        assert (needle, file) in newly_found(DEMAND_MEMORY_BYTES, {file: old}, {file: appended_or_rewritten})
    for harmless in (old + b"more", b"more" + old):
        assert not newly_found(DEMAND_MEMORY_BYTES, {file: old}, {file: harmless})


def test_the_search_finds_a_figure_on_the_chain(tmp_path: Path) -> None:
    (file := tmp_path / "chain" / "anvil.json").parent.mkdir()
    figure = 24 << 30
    for written in (figure, hex(figure), f"0x{figure:064x}", f"0x{str(figure).encode().hex()}"):
        file.write_text(json.dumps({"value": written}))
        assert any(needle in stored_bytes(tmp_path) for needle in encodings(figure)), written


def test_other_nodes_show_no_resources(cluster: Cluster, manifest: Callable[..., Path]) -> None:
    """On a node that is no home of the namespace, the workload has no requests."""
    cluster.veil("apply", "-f", str(manifest("shown", memory=str(DEMAND_MEMORY_BYTES), extra="  confidential: false")))
    try:
        here = cluster.get("workload", "shown")
        assert here["spec"]["template"]["containers"][0]["resources"]["requests"]["memory"]
        name = public_name(here) if IS_FOUNDED else "shown"  # all operators of a plain cluster are editors
        there = eventually(lambda: cluster.veil("get", "workload", name, "-o", "json", check=False, at=SECOND).stdout)
        assert str(DEMAND_MEMORY_BYTES) not in there
        assert "requests" not in json.dumps(json.loads(there)["spec"])
    finally:
        cluster.veil("delete", "workload", "shown")
