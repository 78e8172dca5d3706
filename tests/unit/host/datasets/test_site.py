"""The operator's file is read whole or not at all, and read again when it changes."""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from tests.doubles.clocks import LoopClock
from veil.base.settings.node import NodeSettings
from veil.errors import ManifestInvalid, NotFound
from veil.host.agent.volumes.dataset_mounts import check_folder
from veil.host.datasets.approvals import WAITING_MAX, WaitingProgram
from veil.host.datasets.programs import DatasetProgram
from veil.host.datasets.rules import Dataset
from veil.host.datasets.rules_file import datasets_in
from veil.host.datasets.site import DatasetFiles, DatasetSite, bypass

OWNER = "0x" + "0A" * 20
RULES = f"""\
datasets:
  heart:
    path: /srv/heart
    contact: office@example.org
    owners: [{OWNER}]
"""


def test_an_account_needs_no_quotes_and_all_is_closed_by_default() -> None:
    expected = Dataset(name="heart", path=Path("/srv/heart"), contact="office@example.org", owners=frozenset({OWNER.lower()}))
    assert datasets_in(RULES.encode(), Path("d.yaml")) == {"heart": expected}


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        (RULES + "    connectto: []\n", 6, "unknown field"),
        (RULES + "    mountPath: data\n", 6, "an absolute path"),
        (RULES + "    connectTo: [collector]\n", 6, "NAMESPACE/NAME"),
        (RULES + "    connectTo:\n      - a/b\n      - db.clinic.example:5432\n", 8, "getent ahostsv4"),
        (RULES + "    connectTo: [10.0.0.256:5432]\n", 6, "must have an IPv4 address"),
        (RULES + "    connectTo: ['[fd00::5]:5432']\n", 6, "programs have only IPv4"),
        (RULES + "    connectTo: ['postgresql://ann:secret@10.0.0.5/heart']\n", 6, "put the login into a file"),
        *(
            (RULES + f"    connectTo: [{host}:5432]\n", 6, "let the database listen")
            for host in ("localhost", "127.0.0.1", "0.0.0.0")
        ),
        *(
            (RULES + f"    connectTo: [{host}:80]\n", 6, "reserved")
            for host in ("169.254.0.9", "224.0.0.1", "198.18.0.1", "255.0.0.1")
        ),
        *(
            (RULES + f"    connectTo: ['10.0.0.5{end}']\n", 6, "one port from 1")
            for end in ("", ":0", ":65536", ":1-9", "/24:80")
        ),
        (RULES + "    connectTo: [{host: 10.0.0.5}]\n", 6, "ADDRESS:PORT"),
        (RULES.replace("path: /srv/heart", "connectTo: [10.0.0.5:5432]"), 2, "a file that has its address and login"),
        (RULES + "    images:\n      - app:1\n", 7, "a digest"),
        (RULES + "    results: open\n", 6, "must be reviewed"),
        *(
            (RULES + f"    results: reviewed\n    allow: [args, {way}]\n", 7, f"{way} would let results leave unreviewed")
            for way in ("logs", "exec", "port-forward", "volumes")
        ),
        (RULES + "    allow: [everything]\n", 6, "one of command"),
        (RULES + "    signers: [missing.pub]\n", 6, "cannot be read"),
        (RULES + "    path: /srv\n", 6, "twice"),
        (RULES + "---\ndatasets: {}\n", 7, "one document"),
        (RULES.replace("/srv/heart", "/srv/../etc"), 3, "absolute path"),
        (RULES.replace("/srv/heart", "/"), 3, "absolute path"),
        (RULES.replace("office", "o" * 64), 4, "CONTACT_MAX_BYTES"),
        (RULES.replace("  heart:", "  Heart:"), 2, "lower-case"),
        (RULES.replace("    contact: office@example.org\n", ""), 2, "contact is missing"),
        (RULES.replace(OWNER, ", ".join(f"0x{number:040x}" for number in range(17))), 1, "APPROVED_OWNERS_MAX"),
        ("- heart\n", 1, "a mapping"),
    ],
)
def test_an_error_has_its_file_and_line(tmp_path: Path, text: str, line: int, words: str) -> None:
    with pytest.raises(ManifestInvalid) as raised:
        datasets_in(text.encode(), tmp_path / "d.yaml")
    (error,) = raised.value.errors
    assert (error.file, error.line) == (str(tmp_path / "d.yaml"), line)
    assert words in error.message


@pytest.mark.looptime
async def test_a_broken_file_closes_all_and_each_change_has_a_new_revision(tmp_path: Path) -> None:
    files = DatasetFiles(tmp_path, None)
    site = DatasetSite(files, LoopClock())
    assert not await site.sync()
    assert not files.folder.exists()
    files.rules.write_text(RULES)
    assert await site.sync()
    assert not await site.sync()
    first = site.terms["heart"].revision

    files.rules.chmod(0o666)
    assert await site.sync()
    assert not site.terms
    assert "other users" in site.problem

    files.rules.chmod(0o644)
    for again in (site, DatasetSite(files, LoopClock())):
        await again.sync()
        assert again.terms["heart"].revision == first + 2
    assert len(list(files.record.entries())) == 3


def test_a_named_file_has_to_exist(tmp_path: Path) -> None:
    with pytest.raises(ManifestInvalid, match="cannot be read"):
        DatasetFiles(tmp_path, tmp_path / "missing.yaml").read()


def test_the_oldest_refusal_makes_room(tmp_path: Path) -> None:
    waiting = DatasetFiles(tmp_path, None).waiting
    for number in range(WAITING_MAX + 1):
        waiting.add(
            "heart", WaitingProgram(program=DatasetProgram(image=f"app:{number}"), workload="", owners=(), why="", at_s=number)
        )
    assert [one.at_s for one in waiting.of("heart")] == list(range(1, WAITING_MAX + 1))


@pytest.mark.parametrize(
    "setting",
    [
        {"runtime": "docker"},
        {"runtime": "kubernetes"},
        {"host_pid": "yes"},
        {"host_network": "yes"},
        {"host_paths": (Path("/srv"),)},
        {"host_paths": (Path("/srv/heart/scans"),)},
        {"host_paths": (Path("/node/logs"),)},
        {"datasets": Path("/opt/rules.yaml")},
    ],
)
def test_settings_that_lead_around_the_rules_close_a_dataset(setting: dict[str, Any]) -> None:
    plain = {
        "directory": Path("/node"),
        "datasets": None,
        "runtime": "containerd",
        "host_paths": (Path("/opt"),),
        "host_pid": "no",
        "host_network": "no",
    }
    dataset = Dataset(name="heart", path=Path("/srv/heart"))
    assert not bypass(cast(NodeSettings, SimpleNamespace(**plain)), dataset)
    assert bypass(cast(NodeSettings, SimpleNamespace(**plain | setting)), dataset)


def test_an_nfs_path_needs_its_mount_and_an_answer(tmp_path: Path) -> None:
    dataset, root = Dataset(name="heart", path=tmp_path, nfs=True), (Path("/"), "ext4")
    check_folder(dataset, mounted=lambda: [root, (tmp_path.parent, "nfs4")], answers=lambda path: True)
    with pytest.raises(NotFound, match="not mounted"):
        check_folder(dataset, mounted=lambda: [root], answers=lambda path: True)
    with pytest.raises(NotFound, match="does not answer"):
        check_folder(dataset, mounted=lambda: [root, (tmp_path, "nfs")], answers=lambda path: False)


def test_every_field_of_a_template_has_been_judged() -> None:
    """A new field may let an owner change what an image does: judge it in veil.host.datasets.programs, then add it here."""
    schema = json.loads((Path(__file__).parents[4] / "schemas" / "workload.json").read_text())
    template = schema["properties"]["spec"]["properties"]["template"]["properties"]
    judged = """
        command args env envFrom workingDir volumeMounts volumes lifecycle startupProbe readinessProbe livenessProbe image
        securityContext hostNetwork hostPID hostIPC uplink ports hostAliases dnsConfig containers initContainers
        podRules shareProcessNamespace"""
    harmless = """
        name metadata restartPolicy identity backoffLimit podFailurePolicy successPolicy activeDeadlineSeconds fencing network
        terminationGracePeriodSeconds runtimeClass runtimeClassName dnsPolicy imagePullSecrets imagePullPolicy resources
        readOnlyRootFilesystem once hostname terminationMessagePath terminationMessagePolicy taskPool gpuModel gpuMemory"""
    assert {*template, *schema["$defs"]["Container"]["properties"]} <= {*judged.split(), *harmless.split()}
