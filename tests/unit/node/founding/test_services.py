"""The release's units are installed for this machine's paths, and never over another node's."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from veil.errors import ConfigInvalid, Conflict, Unavailable
from veil.node.founding import services
from veil.node.founding.services import SystemdServices


async def test_units_name_this_installation_and_keep_an_operators_edits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "lib/systemd").mkdir(parents=True)
    (tmp_path / "lib/systemd/system").symlink_to(Path(__file__).parents[4] / "packaging/systemd")
    monkeypatch.setattr(services, "_prefix", lambda: str(tmp_path))
    monkeypatch.setattr("veil.node.founding.units.COPIES", units := tmp_path / "units")
    monkeypatch.setattr("veil.base.processes.subprocesses.run", systemctl := Mock(return_value=Mock(returncode=0)))
    monkeypatch.setenv("VEIL_CHAIN_PROGRAMS", "/opt/veil/chain")
    own = SystemdServices(Path("/srv/node"))
    for service in ("chain", "node"):
        await own.start(service)
        assert f"ExecStart={tmp_path}/bin/veil {service} run --dir /srv/node\n" in (units / f"veil-{service}.service").read_text()
        assert systemctl.call_args.args == (["systemctl", "enable", "--now", f"veil-{service}"],)
    assert "Environment=VEIL_CHAIN_PROGRAMS=/opt/veil/chain\n" in (units / "veil-chain.service").read_text()
    own.check(with_chain=False)
    with pytest.raises(ConfigInvalid, match="/var/tmp is closed to it"):
        SystemdServices(Path("/var/tmp/node")).check(with_chain=True)
    with pytest.raises(Conflict, match="runs the node in /srv/node"):
        SystemdServices(Path("/srv/other")).check(with_chain=False)
    with pytest.raises(ConfigInvalid, match="cannot name"):
        SystemdServices(Path("/srv/a %h")).check(with_chain=False)

    (units / "veil-node.service").write_text("edited")
    systemctl.return_value = Mock(returncode=1, stderr="no bus")
    with pytest.raises(Unavailable, match="no bus"):
        await own.start("node")
    assert (units / "veil-node.service").read_text() == "edited"
