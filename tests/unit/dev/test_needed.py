"""What a machine lacks for a development cluster is said before anything is made, and all at once."""

from pathlib import Path

import pytest

from veil.cli.main import run
from veil.dev import needed
from veil.dev.layout import ClusterRecord, Layout
from veil.errors import ConfigInvalid, ImageUnavailable
from veil.fhe.evaluation import installed


@pytest.fixture(autouse=True)
def _has_everything(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("available", "find_busybox", "find_anvil"):
        monkeypatch.setattr(needed, name, lambda: None)
    monkeypatch.setattr(installed, "missing", lambda: "")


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
    monkeypatch.setattr(needed, "available", lambda: "containerd needs root")
    monkeypatch.setattr(needed, "find_busybox", lacks_busybox)
    monkeypatch.setattr(installed, "missing", lambda: "concrete-python 2.11.0")
    with pytest.raises(ConfigInvalid) as caught:
        needed.check_machine("containerd")
    said = caught.value.message
    places = [
        said.index(text) for text in ("needs root", "run as root", "no busybox", "install busybox-static", "concrete-python")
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
