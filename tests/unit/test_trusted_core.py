"""The check of the trusted core finds planted mistakes, and the reviewer's page stays inside the list."""

import inspect
import pkgutil
import re
from pathlib import Path

import pytest

from tests.trusted_core import PACKAGE, ROOT, breaches, files_of, read_list, rings

LISTED = read_list()
CORE = set().union(*rings(LISTED["core"]).values())
OUTSIDE = PACKAGE / "features" / "usage" / "planted.py"
INSIDE = PACKAGE / "secrecy" / "objects" / "sealing.py"


@pytest.mark.parametrize(
    "mistake",
    [
        "import nacl.secret",
        "from nacl.public import SealedBox",
        "from veil.base.identity import Identity, peer_id_text",
        "from veil.base import identity",
        "import veil.base.identity",
        "from veil.model.wire import sealed",
        "def late():\n    from veil.model.wire.sealed import open_part as unwrap",
        "from veil.secrecy.fhe.sharing import combine",
        "log.info('%s', key.reveal())",
        "plaintext = identity.open(box)",
        "helper = Helper(self.local.identity)",
        "from veil.model.wire.signed import Signed, sign",
        "from veil.cluster.chain.transactions.signer import LocalSigner",
        "from veil.model.store.journal import open_journal",
        "seed = self._identity.seed",
        "signer = node.local.signer",
        "share = node.local.journal.shares.get(epoch)",
    ],
)
def test_a_key_outside_the_core_is_refused(mistake: str) -> None:
    (line,) = breaches({OUTSIDE: mistake}, LISTED)
    assert line.startswith("veil/features/usage/planted.py:")
    assert breaches({INSIDE: mistake}, LISTED) == []


def test_what_is_public_of_a_key_is_allowed_anywhere() -> None:
    source = "from veil.base.identity import peer_id_text, verify\nname = peer_id_text(node.local.identity.peer_id)"
    assert breaches({OUTSIDE: source}, LISTED) == []


def test_a_file_that_has_moved_cannot_drop_out_of_the_list() -> None:
    with pytest.raises(ValueError, match=r"secrecy/objects/moved\.py"):
        files_of("secrecy/objects/{sealing,moved}.py")


@pytest.mark.parametrize("name", [name for name in LISTED["guarded"]["imports"] if name.startswith("veil.")])
def test_each_guarded_thing_is_defined_inside_the_core(name: str) -> None:
    thing = pkgutil.resolve_name(name)
    assert Path(inspect.getfile(thing)) in CORE


def test_the_page_names_only_files_of_the_core_as_keeping_a_promise() -> None:
    page = (ROOT / "docs" / "internals" / "review.md").read_text().partition("## Beside the core")[0]
    named = set(re.findall(r"`veil/([\w/]+(?:\.py|/))`", page))
    assert len(named) > 50
    assert [entry for entry in sorted(named) if not files_of(entry) & CORE] == []
