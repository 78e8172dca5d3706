"""The page on compatibility has every message, protocol and stored format in the version that the code writes."""

import re
from pathlib import Path

import pytest

from tests.unit.surface.wire import wire
from tests.unit.wire.examples import TYPES
from veil.fhe import encoding
from veil.store.journal.schema import MIGRATIONS
from veil.store.schema import STORE_VERSION

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs" / "reference" / "compatibility.md").read_text()
ROWS = re.findall(r"^\| (.+) \| (.+) \| (`[0-9a-f]{7}`|\d+\.\d+\.\d+) \|(?: .+ \|)?$", PAGE, re.M)


def versions() -> dict[str, str]:
    return {name: version for names, version, _ in ROWS for name in re.findall(r"`([^`]+)`", names)}


def test_every_message_has_a_row() -> None:
    written = {name.member for name in wire() if name.owner == "message"} | set(TYPES)
    listed = [tag for _, messages, _ in ROWS for tag in re.findall(r"`(veil/[\w.-]+)`", messages)]
    missing, unknown = sorted(written - set(listed)), sorted(set(listed) - written)
    assert not missing, f"add to the table of messages in docs/reference/compatibility.md: {missing}"
    assert not unknown, f"a message that was released is still read: {unknown}"
    assert len(listed) == len(set(listed))


def test_databases_are_in_their_version() -> None:
    listed = (versions()["journal.db"], versions()["store.db"])
    assert listed == (str(len(MIGRATIONS)), str(STORE_VERSION)), "give their rows on the page the new version and its commit"


def test_key_material_is_in_its_version() -> None:
    found = {}
    for path in (ROOT / "veil" / "fhe").rglob("*.py"):
        source = path.read_text()
        for header in re.findall(r'^_MAGIC = b"(VL(?!PB)\w\w)"', source, re.M):  # a batch has the version of its key epoch
            found[header] = re.findall(r"^(?:_|LAYOUT_)VERSION = (\d+)$", source, re.M)
    assert len(found) == 5
    assert {header: [versions()[header]] for header in found} == found, "give each version on the page a row"
    design = encoding.default_encoding()
    assert versions()[f'"design":"{design.design}"'] == str(design.version)


@pytest.mark.parametrize("path", re.findall(r"`((?:tests|contracts|schemas)/[\w./-]*)`", PAGE))
def test_what_it_names_is_there(path: str) -> None:
    assert (ROOT / path).exists()
