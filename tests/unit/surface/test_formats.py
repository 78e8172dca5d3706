"""``formats.yaml`` has every message and stored format in the version that the code writes."""

import re
from pathlib import Path

import yaml

from tests.unit.model.wire.examples import TYPES
from tests.unit.surface.wire import wire
from veil.model.store.journal.schema import MIGRATIONS
from veil.model.store.schema import STORE_VERSION
from veil.secrecy.fhe import encoding

ROOT = Path(__file__).parents[3]
TEXT = Path(__file__).with_name("formats.yaml").read_text()
FORMATS = yaml.safe_load(TEXT)
VERSIONS = {entry["name"]: entry.get("version") for entry in FORMATS["files"] + FORMATS["key material"]}
"""The last entry of a name has its newest version."""


def test_every_message_is_listed_once() -> None:
    written = {name.member for name in wire() if name.owner == "message"} | set(TYPES)
    listed = [tag for messages in FORMATS["messages"].values() for tag in messages]
    missing, unknown = sorted(written - set(listed)), sorted(set(listed) - written)
    assert not missing, f"add to the messages in tests/unit/surface/formats.yaml: {missing}"
    assert not unknown, f"a message that was released is still read: {unknown}"
    assert len(listed) == len(set(listed))


def test_databases_are_in_their_version() -> None:
    listed = (VERSIONS["journal.db"], VERSIONS["store.db"])
    assert listed == (len(MIGRATIONS), STORE_VERSION), "write the new version and its release into formats.yaml"


def test_key_material_is_in_its_version() -> None:
    found = {}
    for path in (ROOT / "veil" / "secrecy" / "fhe").rglob("*.py"):
        source = path.read_text()
        for header in re.findall(r'^_MAGIC = b"(VL(?!PB)\w\w)"', source, re.M):  # a batch has the version of its key epoch
            found[header] = re.findall(r"^(?:_|LAYOUT_)VERSION = (\d+)$", source, re.M)
    assert len(found) == 5
    assert {header: [str(VERSIONS[header])] for header in found} == found, "add the new version to formats.yaml"
    design = encoding.default_encoding()
    assert VERSIONS[design.design] == design.version


def test_the_paths_that_it_names_exist() -> None:
    named = re.findall(r"\b(?:contracts|schemas)/[\w./-]*(?<!\.)", TEXT)
    assert len(named) >= 3
    assert [path for path in named if not (ROOT / path).exists()] == []
