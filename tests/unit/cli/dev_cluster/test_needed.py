"""What a machine lacks for a development cluster is said before anything is made, and all at once."""

import os
from pathlib import Path

import pytest

from veil.cli.dev_cluster import needed
from veil.cli.dev_cluster.layout import ClusterRecord, Layout, NodeRecord
from veil.cli.dev_cluster.processes import record_of
from veil.cli.main import run
from veil.errors import ConfigInvalid, ImageUnavailable, LimitExceeded
from veil.secrecy.fhe.evaluation import installed


@pytest.fixture(autouse=True)
def _has_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("why_unavailable", "find_busybox", "find_anvil"):
        monkeypatch.setattr(needed, name, lambda: None)
    monkeypatch.setattr(installed, "lacks_concrete", lambda: False)


def lacks_busybox() -> None:
    raise ImageUnavailable("there is no busybox", hint="install busybox-static")


def test_a_machine_with_all_of_it_will_do() -> None:
    needed.check_machine("containerd")


def test_one_thing_is_said_as_it_is(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(needed, "find_busybox", lacks_busybox)
    with pytest.raises(ImageUnavailable, match="there is no busybox"):
        needed.check_machine("containerd")
    needed.check_machine("process")


def test_several_are_named_together_each_with_what_to_do(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(needed, "why_unavailable", lambda: "containerd needs root")
    monkeypatch.setattr(needed, "find_busybox", lacks_busybox)
    monkeypatch.setattr(installed, "lacks_concrete", lambda: True)
    with pytest.raises(ConfigInvalid) as caught:
        needed.check_machine("containerd")
    said = caught.value.message
    places = [
        said.index(text) for text in ("needs root", "run as root", "no busybox", "install busybox-static", "Concrete's library")
    ]
    assert places == sorted(places)


def test_the_cluster_that_is_to_be_replaced_stays_where_no_other_could_come(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    layout = Layout(tmp_path / "c")
    layout.root.mkdir()
    layout.save(ClusterRecord(runtime="containerd"))
    monkeypatch.setattr(needed, "find_busybox", lacks_busybox)
    assert run(["dev", "up", "--replace", "--dir", str(layout.root)]) != 0
    assert layout.record.exists()


def test_too_many_nodes_are_refused_with_the_number_that_fits(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(Layout, "check", lambda self, nodes: None)
    monkeypatch.setattr(needed, "_free_bytes", lambda: 25 * needed.NODE_BYTES - 1)
    needed.check_memory(24)
    assert run(["dev", "up", "--nodes", "25", "--dir", str(tmp_path / "c")]) != 0
    assert "memory for 24 nodes" in capsys.readouterr().err
    assert not (tmp_path / "c").exists()


def test_the_running_nodes_of_a_cluster_that_is_replaced_make_room(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(needed, "_free_bytes", lambda: needed.NODE_BYTES)
    nodes = [NodeRecord(name=name, peer_id="", operator="", directory="") for name in ("node-1", "node-2")]
    old = ClusterRecord(runtime="process", nodes=nodes, processes=[record_of("node-1/node", os.getpid())])
    needed.check_memory(2, replaced=old)
    with pytest.raises(LimitExceeded, match="memory for 2 nodes"):
        needed.check_memory(3, replaced=old)
