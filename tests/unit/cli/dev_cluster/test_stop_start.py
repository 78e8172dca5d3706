"""What `veil dev stop` and `start` do with what is left of a cluster, and what they say where there is nothing to do."""

import ast
import json
import socket
import threading
import time
from pathlib import Path
from typing import Any

import pytest

from veil.cli.dev_cluster import start as start_module
from veil.cli.dev_cluster.layout import DEFAULT_DIR, ClusterRecord, Layout, ProcessRecord
from veil.cli.dev_cluster.nodes import start_node
from veil.cli.dev_cluster.processes import is_alive, spawn
from veil.cli.main import run
from veil.errors import Conflict

Said = pytest.CaptureFixture[str]


def released(node: Path) -> dict[str, Any]:
    """`cluster.json` as the first released version writes it."""
    return {
        "runtime": "process",
        "rpc_url": "http://127.0.0.1:1",
        "contract": "0x22",
        "contract_block": 3,
        "nodes": [{"name": "node-1", "peer_id": "12D3KooWxxxxxxxxxxxxxxxxxxxxx", "operator": "0x11", "directory": str(node)}],
        "processes": [
            {"role": "chain", "pid": 4194297, "started_ticks": 5},
            {"role": "node-1/node", "pid": 1, "started_ticks": 5},
        ],
    }


@pytest.fixture
def layout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Layout:
    """A completed cluster of which nothing runs."""
    monkeypatch.setenv("HOME", str(tmp_path))
    layout = Layout(tmp_path / "c")
    layout.node("node-1").mkdir(parents=True)
    layout.record.write_text(json.dumps(released(layout.node("node-1"))))
    layout.kubeconfig.write_text("kind: Config")
    return layout


def test_the_record_has_the_fields_that_every_version_reads(layout: Layout) -> None:
    layout.save(layout.existing())
    assert json.loads(layout.record.read_text()) == released(layout.node("node-1"))


def test_a_process_takes_the_place_of_the_one_before_it() -> None:
    record = ClusterRecord(runtime="process")
    for pid in (1, 2):
        record.put(ProcessRecord(role="node-1/node", pid=pid, started_ticks=1))
    record.put(ProcessRecord(role="chain", pid=3, started_ticks=1))
    assert [one.pid for one in record.processes] == [2, 3]
    assert record.process("node-2/node") is None


def test_a_second_command_waits_for_the_first(layout: Layout) -> None:
    order: list[str] = []

    def second() -> None:
        with layout.locked():
            order.append("second")

    thread = threading.Thread(target=second)
    with layout.locked():
        thread.start()
        time.sleep(0.05)
        order.append("first")
    thread.join()
    assert order == ["first", "second"]


@pytest.mark.parametrize("verb", ["stop", "start"])
def test_without_a_cluster_they_say_so(verb: str, tmp_path: Path, capsys: Said) -> None:
    assert run(["dev", verb, "--dir", str(tmp_path / "none")]) == 1
    said = capsys.readouterr().err
    assert f"no cluster in {tmp_path / 'none'}" in said
    assert "veil dev up" in said
    assert run(["dev", verb, "--help"]) == 0


def test_a_stopped_cluster_is_not_stopped_again(layout: Layout, capsys: Said) -> None:
    before = layout.record.read_text()
    assert run(["dev", "stop", "--dir", str(layout.root)]) == 0
    said = capsys.readouterr().err
    assert "is stopped already" in " ".join(said.split())
    assert "✓" not in said
    assert layout.record.read_text() == before


def test_stop_ends_what_runs_and_keeps_the_files(layout: Layout, started: list[ProcessRecord], capsys: Said) -> None:
    record = layout.existing()
    node = spawn("node-1/node", ["sleep", "60"], log=layout.root / "log")
    started.append(node)
    record.put(node)
    layout.save(record)
    assert run(["dev", "stop", "--dir", str(layout.root)]) == 0
    assert not is_alive(node)
    assert layout.existing() == record
    assert f"`veil dev start --dir {layout.root}`" in capsys.readouterr().err


def test_one_node_stops_alone(layout: Layout, started: list[ProcessRecord]) -> None:
    record = layout.existing()
    for name in ("node-1", "node-10"):
        started.append(spawn(f"{name}/node", ["sleep", "60"], log=layout.root / "log"))
        record.put(started[-1])
    layout.save(record)
    assert run(["dev", "stop", "node-7", "--dir", str(layout.root)]) == 1
    assert run(["dev", "stop", "node-1", "--dir", str(layout.root)]) == 0
    assert [is_alive(one) for one in started] == [False, True]


def test_a_cluster_that_never_came_up_is_not_started(layout: Layout, capsys: Said) -> None:
    layout.kubeconfig.unlink()
    assert run(["dev", "start", "--dir", str(layout.root)]) == 1
    assert "never completed" in capsys.readouterr().err.replace("\n", " ")


def test_an_unknown_node_is_named_with_those_that_there_are(layout: Layout, capsys: Said) -> None:
    assert run(["dev", "start", "node-7", "--dir", str(layout.root)]) == 1
    said = capsys.readouterr().err
    assert "no node node-7" in said
    assert "there are node-1" in said


def test_a_chain_without_its_registry_starts_no_node(layout: Layout, monkeypatch: pytest.MonkeyPatch, capsys: Said) -> None:
    """Or every node would follow a chain on which it never was."""

    class Emptied:
        pid = 1

        def __init__(self, directory: Path) -> None: ...

        def running(self) -> bool:
            return False

        async def start(self) -> None: ...

    class Rpc:
        def __init__(self, url: str) -> None: ...

        async def call(self, kind: type, method: str, *arguments: str) -> str:
            assert (method, arguments[0]) == ("eth_getCode", "0x22")
            return "0x"

        async def close(self) -> None: ...

    monkeypatch.setattr(start_module, "DevChain", Emptied)
    monkeypatch.setattr(start_module, "Rpc", Rpc)
    monkeypatch.setattr(start_module, "start_node", lambda *_: pytest.fail("a node was started"))
    assert run(["dev", "start", "--dir", str(layout.root)]) == 1
    assert "without the registry 0x22" in capsys.readouterr().err.replace("\n", " ")


def test_a_node_that_somebody_started_by_hand_is_not_started_twice(layout: Layout) -> None:
    with socket.socket(socket.AF_UNIX) as served:
        served.bind(str(layout.node("node-1") / "api.sock"))
        served.listen()
        with pytest.raises(Conflict, match="by hand"):
            start_node(layout, layout.existing(), "node-1")
    assert layout.existing().process("node-1/node") == ProcessRecord(role="node-1/node", pid=1, started_ticks=5)


def test_the_status_of_a_stopped_cluster_says_how_to_bring_it_back(layout: Layout, capsys: Said) -> None:
    assert run(["dev", "status", "--dir", str(layout.root)]) == 0
    said = capsys.readouterr().out.replace("\n", " ")
    assert "not running" in said
    assert "veil dev start" in said
    stopped = run(["dev", "status", "--dir", str(layout.root), "-o", "json"])
    assert (stopped, json.loads(capsys.readouterr().out)["chain"]["pid"]) == (0, None)


def test_down_takes_a_stopped_cluster_away(layout: Layout) -> None:
    assert run(["dev", "down", "--dir", str(layout.root)]) == 0
    assert not layout.root.exists()


def test_advice_to_start_over_spares_the_default_cluster(layout: Layout, capsys: Said) -> None:
    layout.kubeconfig.unlink()
    assert run(["dev", "start", "--dir", str(layout.root)]) == 1
    assert f"`veil dev up --replace --dir {layout.root}`" in capsys.readouterr().err


def test_a_command_names_every_directory_but_the_default() -> None:
    assert Layout(DEFAULT_DIR.expanduser().resolve()).command("down") == "veil dev down"
    assert Layout(Path("/srv/a b")).command("start node-2") == "veil dev start node-2 --dir '/srv/a b'"


def test_no_hint_spells_a_command_without_its_cluster() -> None:
    trees = [ast.parse(path.read_text()) for path in Path(start_module.__file__).parent.glob("*.py")]
    hints = [ast.unparse(one) for tree in trees for one in ast.walk(tree) if isinstance(one, ast.keyword) and one.arg == "hint"]
    assert hints
    assert [hint for hint in hints if "veil dev " in hint] == []
