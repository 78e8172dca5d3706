"""The unit for systemd: it is one, and it leaves the node in the machine's own view of the file system."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
UNIT = ROOT / "packaging" / "systemd" / "veil-node.service"
CONTAINERS = UNIT.with_name("veil-containers.service")

OWN_VIEW = (
    "BindPaths",
    "InaccessiblePaths",
    "MountFlags",
    "PrivateDevices",
    "PrivateMounts",
    "PrivateTmp",
    "ProtectControlGroups",
    "ProtectHome",
    "ProtectKernelLogs",
    "ProtectKernelModules",
    "ProtectKernelTunables",
    "ProtectProc",
    "ProtectSystem",
    "ReadOnlyPaths",
    "ReadWritePaths",
    "RootDirectory",
    "TemporaryFileSystem",
)
"""Each gives the node a mount namespace of its own (systemd.exec(5)): containerd would not see the volumes that it mounts."""


def test_containerd_sees_what_the_node_mounts() -> None:
    names = set(re.findall(r"^(\w+)=", UNIT.read_text(), re.M))
    assert {"ExecStart", "Restart", "NoNewPrivileges", "CapabilityBoundingSet", "SystemCallFilter"} <= names
    assert names & set(OWN_VIEW) == set()


def test_the_node_may_make_the_namespaces_of_containers_and_of_restic() -> None:
    (kinds,) = re.findall(r"^RestrictNamespaces=(.*)$", UNIT.read_text(), re.M)
    sources = "".join(path.read_text() for path in (ROOT / "veil" / "host" / "runtime").rglob("*.py"))
    by_program = set(re.findall(r'"(?:unshare|nsenter)", f?"--(\w+)', sources))
    assert set(kinds.split()) == {"net", "mnt", "pid", "uts", *by_program}
    assert not re.search(r"^ProtectHostname=", UNIT.read_text(), re.M)


def test_the_node_may_set_the_bit_that_an_fs_group_needs() -> None:
    assert not named(UNIT, "RestrictSUIDSGID|DynamicUser")
    assert {"CAP_CHOWN", "CAP_FOWNER", "CAP_FSETID"} <= named(UNIT, "CapabilityBoundingSet")


def named(unit: Path, settings: str) -> set[str]:
    return set(" ".join(re.findall(rf"^(?:{settings})=(.*)$", unit.read_text(), re.M)).split())


def test_containers_stop_after_the_node_and_before_what_they_need() -> None:
    assert CONTAINERS.name in named(UNIT, "Wants")
    assert named(CONTAINERS, "Before") == {UNIT.name}
    assert named(CONTAINERS, "After") >= {"containerd.service", "network.target", "remote-fs.target"}
    assert "/var/lib/veil/claims" in named(UNIT, "RequiresMountsFor") & named(CONTAINERS, "RequiresMountsFor")
    assert not named(CONTAINERS, "Requires|BindsTo|PartOf|StopWhenUnneeded"), "no other service's stop ends them"


def test_systemd_takes_it(tmp_path: Path) -> None:
    if (program := shutil.which("systemd-analyze")) is None:
        pytest.skip("no systemd-analyze on this machine")
    for unit in (UNIT, CONTAINERS):
        (tmp_path / unit.name).write_text(
            unit.read_text().replace("/opt/veil/bin/veil", "/bin/true").replace("/sbin/modprobe", "/bin/true")
        )
    checked = subprocess.run([program, "verify", *tmp_path.iterdir()], capture_output=True, text=True, timeout=60, check=False)
    assert (checked.returncode, checked.stderr) == (0, "")
