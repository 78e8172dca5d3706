"""The manual's "What is hidden from whom", and what parties learn besides: each is played with everything that it is given.

tests/unit/secrecy/access has the same for every single question.

One sealed workload runs on the second node, and was applied on the first. The third runs none of it; in a cluster of three
it is in the committee and one of each shard's coordinators, so that it hears whatever a member can.
"""

import json
import stat
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.e2e.cluster.chain_state import stored_bytes, unhexed
from tests.e2e.cluster.dev_cluster import PATIENCE, ROOT, Cluster
from tests.e2e.cluster.names import HOME, NAMESPACE, SECOND, THIRD
from tests.waiting import eventually

pytestmark = [pytest.mark.e2e]

TOKEN = b"s3cr3t-okapi"
MEMORY_BYTES = 61_987_321
CBOR = b"\x1a" + MEMORY_BYTES.to_bytes(4, "big")
FIGURE = (b"%d" % MEMORY_BYTES, CBOR, MEMORY_BYTES.to_bytes(8, "little"))
"""As text, as CBOR and as a machine writes it."""

NEEDLES = (TOKEN, *FIGURE, *(needle.hex().encode() for needle in (TOKEN, *FIGURE)))
MANIFEST = f"""\
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {{name: okapi}}
spec:
  placement: {{nodeSelector: {{kubernetes.io/hostname: {SECOND}}}}}
  template:
    terminationGracePeriodSeconds: 1
    containers:
      - name: main
        image: veil.dev/busybox:1
        command: [/bin/sh, -c, "trap 'exit 0' TERM; while true; do sleep 0.2; done"]
        env: [{{name: TOKEN, value: {TOKEN.decode()}}}]
        resources: {{requests: {{cpu: 50m, memory: "{MEMORY_BYTES}"}}}}
"""


EARLIER: Counter[tuple[Path, bytes]] = Counter()
"""How often a file had a needle before the workload was applied.

CBOR's five bytes are in a gigabyte of keys by chance in 1e9 / 2**40 = 0.1 % of all runs, and in a new megabyte in 1e-6.
"""

CAPTURED_BEFORE: Counter[Path] = Counter()
"""How long each capture was before the workload was applied. It only grows, and begins with the whole ceremony."""


@pytest.fixture(scope="module")
def okapi(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    CAPTURED_BEFORE.update({path: path.stat().st_size for path in cluster.directory.glob("nodes/*/capture.bin")})
    there = files(cluster, SECOND) | files(cluster, THIRD) | given(cluster)
    EARLIER.update({(path, CBOR): data.count(CBOR) for path, data in there.items()})
    path = tmp_path_factory.mktemp("parties") / "okapi.yaml"
    path.write_text(MANIFEST)
    cluster.veil("apply", "-f", str(path))
    cluster.veil("wait", "workload/okapi", "--for=condition=Available", "--timeout", PATIENCE)
    yield cluster
    cluster.veil("delete", "workload", "okapi", check=False)


def files(cluster: Cluster, name: str) -> dict[Path, bytes]:
    """All that a node has on its disk: databases, contents, transcripts, logs."""
    directory = Path(cluster.members[name]["directory"])
    found = {}
    for path in directory.rglob("*"):
        with suppress(FileNotFoundError):  # the node sweeps its contents
            if path.is_file() and "containerd" not in path.parts and path.stat().st_size < 64_000_000:
                found[path] = read(path)
    return found


def read(path: Path) -> bytes:
    with path.open("rb") as file:
        file.seek(CAPTURED_BEFORE[path])
        return file.read()


def hits(found: dict[Path, bytes]) -> set[str]:
    return {path.name for path, data in found.items() if any(data.count(one) > EARLIER[path, one] for one in NEEDLES)}


def given(cluster: Cluster) -> dict[Path, bytes]:
    """What nodes gave each other, as each receiver has it once it has opened it."""
    paths = [Path(node["directory"]) / "capture.bin" for node in cluster.members.values()]
    return {path: read(path) for path in paths}


def play_owner(cluster: Cluster) -> None:
    """Sees its node, and the node's machine; not what a namespace of somebody else runs there."""
    (instance,) = [one for one in cluster.get("instances") if one["spec"]["workload"] == "okapi"]
    assert instance["status"]["node"] == SECOND
    assert not {"capacity", "allocatable", "free"} & set(cluster.get("node", SECOND)["status"])


def play_member(cluster: Cluster) -> None:
    """The third node's disk, its API, and everything that anybody was given."""
    assert hits(files(cluster, THIRD)) == set()
    assert hits(given(cluster)) == set()
    shown = cluster.veil("get", "workloads", "-o", "json", at=THIRD).stdout.encode()
    assert json.loads(shown)["items"]
    assert not any(needle in shown for needle in NEEDLES)
    listed = json.loads(cluster.veil("get", "instances", "-A", "-o", "json", at=THIRD).stdout)["items"]
    assert {one["status"]["node"] for one in listed if one["metadata"]["namespace"] == NAMESPACE} <= {THIRD}


def play_candidate(cluster: Cluster) -> None:
    """Is handed the boxes of its mark, and finds no figure in what it is given."""
    captures = given(cluster)
    assert any(b"veil/mark-boxes.1" in path.read_bytes() for path in captures), "of any round: none are sent to oneself"
    assert hits(captures) == set()


def play_winner(cluster: Cluster) -> None:
    """Has it while it runs; what was there is gone when the replica has ended."""
    assert hits(files(cluster, SECOND)) != set()


def play_home(cluster: Cluster) -> None:
    """The home node reads its namespace's workload; the third node, which is no home of it, gets no logs."""
    assert TOKEN.decode() in cluster.veil("get", "workload", "okapi", "-o", "json").stdout
    (name,) = [one["metadata"]["name"] for one in cluster.get("instances") if one["spec"]["workload"] == "okapi"]
    assert cluster.veil("logs", name, at=THIRD, check=False).returncode != 0


def play_reader_of_the_chain(cluster: Cluster) -> None:
    folder = cluster.directory / "chain"
    others = {path: path.read_bytes() for path in folder.iterdir() if not path.name.startswith("anvil.json")}
    assert hits({folder: stored_bytes(cluster.directory), **others}) == set()
    events = unhexed(json.dumps(cluster.logs()).encode())
    assert not any(needle in events for needle in NEEDLES)


def play_listener(cluster: Cluster) -> None:
    """Sizes of what the winner renews: the same for one replica and for three."""
    assert hits(given(cluster)) == set()


def play_other_user(cluster: Cluster) -> None:
    """Even where the node's directory lets others in, each file with a secret in it is closed to them."""
    for name in (HOME, SECOND):
        directory = Path(cluster.members[name]["directory"])
        for path, data in files(cluster, name).items():
            if hits({path: data}):
                within = [one for one in path.parents if directory in one.parents]
                closed = any(not one.stat().st_mode & stat.S_IXOTH for one in within)
                assert closed or not path.stat().st_mode & stat.S_IROTH, path


def play_viewer(cluster: Cluster) -> None:
    """The third node shows the workload while its operator may view it, and has forgotten it afterwards."""

    def is_shown() -> bool:
        return TOKEN in cluster.veil("get", "workloads", "-o", "json", at=THIRD).stdout.encode()

    (account,) = [node["status"]["operator"] for node in cluster.get("nodes") if node["metadata"]["name"] == THIRD]
    owner = ("--dir", cluster.node(HOME)["directory"])
    cluster.veil("rights", "grant", NAMESPACE, account, "view", *owner)
    eventually(is_shown, timeout_s=30.0, what="a viewer's node shows the workload")
    cluster.veil("rights", "revoke", NAMESPACE, account, "view", *owner)
    eventually(lambda: not is_shown(), timeout_s=30.0, what="it shows nothing without the right")


PLAYERS: dict[str, Callable[[Cluster], None]] = {
    "readers of the chain": play_reader_of_the_chain,
    "members": play_member,
    "the coordinator": play_member,
    "the committee": play_member,
    "candidates": play_candidate,
    "winners": play_winner,
    "home nodes": play_home,
    "the owner of a workload": play_owner,
    "listeners on the network": play_listener,
    "other users of a node's machine": play_other_user,
    "viewers": play_viewer,
}
"""A viewer is last: its node is the one that others are played on."""


def parties() -> set[str]:
    """Those of the table in privacy.md, and those that readers.md says more of."""
    table = (ROOT / "docs/concepts/privacy.md").read_text().split("## What is hidden from whom")[1].split("\n| ")[1]
    besides = (ROOT / "docs/reference/readers.md").read_text().split("## What parties learn besides")[1].split("\n## ")[0]
    rows = [line.split("|")[1] for line in besides.splitlines() if line.startswith("| ")][1:]
    return {one.strip().partition(",")[0] for one in (*table.split("|"), *rows)} - {""}


def test_every_party_is_played() -> None:
    assert parties() == PLAYERS.keys()


@pytest.mark.parametrize("party", PLAYERS)
def test_a_party_learns_no_more_than_its_row_says(okapi: Cluster, party: str) -> None:
    PLAYERS[party](okapi)


def test_what_the_winner_had_leaves_its_files_with_the_replica(okapi: Cluster) -> None:
    """The node runs on; nothing but the capture of this test, which is none of its files, may remember."""
    okapi.veil("delete", "workload", "okapi")
    eventually(lambda: hits(files(okapi, SECOND)) == set(), timeout_s=30.0, what="the winner's files are rid of it")
