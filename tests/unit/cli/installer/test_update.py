"""The order of an update, and what its faults leave. `make test-package` has the real dpkg and systemd."""

import errno
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import Mock

import pytest

from veil import __version__
from veil.cli.installer.files import SYSTEM_FILES, Installation
from veil.cli.installer.services import RunningService, new_faults
from veil.cli.installer.update import update
from veil.errors import ConfigInvalid, Conflict
from veil.node.founding import units


def write_release(folder: Path, version: str) -> Path:
    for place in ("bin/veil", f"lib/python3.14/site-packages/veil-{version}.dist-info/METADATA", *SYSTEM_FILES):
        (folder / place).parent.mkdir(parents=True, exist_ok=True)
        (folder / place).write_text(f"[Service]\nExecStart=/opt/veil/bin/veil {version} --dir /var/lib/veil\n")
    return folder


@dataclass
class Machine:
    installation: Installation
    source: Path
    services: list[Mock]
    calls: list[str]
    """Each call of systemctl, with the version that was installed then."""

    def update(self) -> None:
        update(self.installation, self.source, self.services, from_deb=False)


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    installation, calls = Installation(write_release(tmp_path / "opt", "0.8.0"), tmp_path / "local"), []
    monkeypatch.setattr(units, "systemctl", lambda *words: calls.append(" ".join((*words, installation.version))))
    monkeypatch.setattr(units, "show", lambda *_: f"path={installation.prefix}/bin/veil ;")
    monkeypatch.setattr(units, "has_systemd", lambda: False)
    monkeypatch.setattr(units, "COPIES", tmp_path)
    monkeypatch.setattr("os.sync", lambda: None)
    services = [Mock(RunningService, unit=unit, directory=tmp_path / "node") for unit in ("chain", "node")]
    return Machine(installation, write_release(tmp_path / "new", __version__), services, calls)


def test_services_stop_on_the_old_files_and_start_on_the_new(machine: Machine) -> None:
    machine.update()
    assert machine.calls == ["stop chain 0.8.0", "stop node 0.8.0", f"start chain {__version__}", f"start node {__version__}"]


def test_an_operators_files_survive_an_update_and_the_removal(machine: Machine) -> None:
    (notes := machine.installation.prefix / "notes.txt").touch()
    machine.update()
    machine.installation.remove()
    assert list(machine.installation.prefix.iterdir()) == [notes]
    assert not list(machine.installation.local.rglob("*veil*"))


def test_a_copied_unit_keeps_its_directory_and_a_plain_copy_goes(machine: Machine) -> None:
    old = (machine.installation.prefix / units.SHIPPED / units.NODE_UNIT).read_text()
    (moved := units.COPIES / units.NODE_UNIT).write_text(old.replace("/var/lib/veil", "/srv/node"))
    (plain := units.COPIES / units.CHAIN_UNIT).write_text(old)
    machine.update()
    assert f"{__version__} --dir /srv/node\n" in moved.read_text()
    assert not plain.exists()


def test_a_refused_setting_changes_nothing(machine: Machine) -> None:
    machine.services[1].check_settings.side_effect = ConfigInvalid("node.env:3")
    with pytest.raises(ConfigInvalid):
        machine.update()
    assert (machine.calls, machine.installation.version) == ([], "0.8.0")


def test_a_full_disk_stops_no_service(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shutil.copy2", Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
    with pytest.raises(OSError, match="No space") as raised:
        machine.update()
    assert raised.value.errno == errno.ENOSPC
    assert not [call for call in machine.calls if call.startswith("stop")]
    assert not (machine.installation.prefix / ".new").exists()


def test_an_interrupted_switch_is_completed(machine: Machine) -> None:
    machine.installation.stage(machine.source, may_link=True)
    (machine.installation.prefix / "lib").rename(machine.installation.prefix / ".old")
    machine.update()
    assert machine.installation.version == __version__


def test_a_newer_release_and_a_node_among_the_programs_are_left_alone(machine: Machine, tmp_path: Path) -> None:
    machine.services[0].directory = machine.installation.prefix / "lib/node"
    with pytest.raises(Conflict, match="among Veil's programs"):
        machine.update()
    machine.installation = Installation(write_release(tmp_path / "later", "99.0.0"))
    with pytest.raises(Conflict, match="cannot open"):
        machine.update()


def test_an_update_waits_only_for_what_worked_before() -> None:
    assert new_faults({"KeysReady": "no keys"}, {"KeysReady": "no keys", "ChainSynced": "behind"}) == ["behind"]
    assert new_faults({"answers": "off"}, {"answers": "off"}) == ["off"]
    assert new_faults({"answers": "off"}, {"KeysReady": "no keys"}) == []
