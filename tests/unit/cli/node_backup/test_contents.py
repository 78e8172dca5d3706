"""Each file that the code names in a node's directory is saved or replaceable. tests/e2e/founded checks real directories."""

import re
from pathlib import Path

import yaml

from veil.base.settings.node import settings_by_variable
from veil.cli.node_backup.contents import FileFate, fate_of, fates_in
from veil.cli.node_backup.saving import FILE_SETTINGS
from veil.cluster.members_chain.files import ChainFiles

ROOT = Path(__file__).parents[4]


def test_each_file_that_the_node_names_is_declared() -> None:
    names = set()
    for package in ("node", "features", "host/lending", "secrecy/homes"):
        for text in map(Path.read_text, (ROOT / "veil" / package).rglob("*.py")):
            names.update(re.findall(r'(?<!self\.)directory / f?"([^"{/][^"/]*)', text))
            names.update(re.findall(r'^(?:FILE|FOLDER) = "(.+)"', text, re.M))
    assert {"journal.db", "consents", "roles"} <= names
    assert [name for name in names if fate_of(name) is FileFate.UNKNOWN] == []


def test_each_file_of_the_chain_and_each_stored_format_is_declared() -> None:
    names = {"/".join(path.parts[1:3]) for path in vars(ChainFiles(Path("/"))).values() if path.name}
    formats = yaml.safe_load((ROOT / "tests/unit/surface/formats.yaml").read_text())["files"]
    names |= {entry["name"].rstrip("/") for entry in formats if " " not in entry["name"]} - {"keystores", "cluster.json"}
    assert [name for name in names if fate_of(name) is FileFate.UNKNOWN and not name.startswith("chain/data/")] == []
    assert set(FILE_SETTINGS) <= set(settings_by_variable())


def test_a_new_file_is_unknown_also_beside_known_ones(tmp_path: Path) -> None:
    for name in (new := ["api/votes", "chain/votes", "votes"]):
        (tmp_path / name).mkdir(parents=True)
    assert [name for name, fate in fates_in(tmp_path) if fate is FileFate.UNKNOWN] == new
