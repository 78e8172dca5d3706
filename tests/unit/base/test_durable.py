"""A file is replaced in one step, and by one module."""

import ast
from pathlib import Path

import pytest

import veil
from tests.syntax import nodes_of
from veil.base.durable import replacing

SOURCES = Path(veil.__file__).parent

RENAMING = {
    "base/durable.py": "the one place",
    "secrecy/access/log.py": "rotates logs",
    "host/agent/logs/container_logs.py": "rotates logs",
    "features/backups/restic/restoring.py": "moves folders",
    "secrecy/ceremony/joint/files.py": "puts seeds aside",
    "secrecy/ceremony/joint/outcome.py": "moves a folder",
    "secrecy/ceremony/post/shelf.py": "creates its draft exclusively, under a random name",
    "secrecy/ceremony/sealing_keys.py": "creates its draft exclusively, for another user",
    "cluster/chain/devchain.py": "falls back on an older file",
    "cli/nodes/concrete_wheel.py": "moves a folder",
    "cli/released_results.py": "moves a folder",
    "cli/dev_cluster/access.py": "replaces a link",
    "cluster/mesh/blobs.py": "keeps downloads that run at the same time, or are resumed",
    "host/runtime/containerd/images/volume_files.py": "moves folders",
}


def is_rename(node: ast.AST) -> bool:
    """True for a call of a Path's ``rename`` or ``replace``. That of a text has two arguments."""
    match node:
        case ast.Call(func=ast.Attribute(attr="rename" | "replace"), args=[_], keywords=[]):
            return True
    return False


def test_a_module_that_renames_by_hand_has_a_reason() -> None:
    found = [path for path in SOURCES.rglob("*.py") if any(map(is_rename, nodes_of(path.read_text())))]
    assert {str(path.relative_to(SOURCES)) for path in found} == RENAMING.keys(), "use veil.base.durable"


def test_the_old_file_stays_until_the_new_one_is_whole(tmp_path: Path) -> None:
    (path := tmp_path / "file").write_bytes(b"old")
    with pytest.raises(TypeError), replacing(path) as file:
        file.writelines([b"the first half", None])
    assert path.read_bytes() == b"old"
    with replacing(path) as file:
        file.write(b"new")
    assert (path.read_bytes(), path.stat().st_mode & 0o777, list(tmp_path.iterdir())) == (b"new", 0o600, [path])
