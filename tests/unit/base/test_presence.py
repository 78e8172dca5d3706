"""A path that cannot be read does not pass for a missing one."""

import ast
import errno
import os
from pathlib import Path

import pytest

import veil
from tests.syntax import nodes_of
from veil.base import presence

QUESTIONS = (presence.exists, presence.is_dir, presence.is_file, presence.is_symlink, presence.is_mount)
OF_PATH = {name for name in dir(Path) if name.startswith("is_")} - {"is_absolute", "is_relative_to", "is_reserved"} | {"exists"}

ASKING = {
    "base/presence.py": "the one place",
    "base/confinement/jail.py": "runs without Veil, and then mounts less",
    "cluster/chain/artifacts.py": "asks for a resource of the package",
    "host/runtime/containerd/isolation/answerer.py": "runs without Veil, and the node starts it again",
}


def asks_a_path(node: ast.AST) -> bool:
    """An ``entry`` is one of ``os.scandir``, whose methods raise."""
    match node:
        case ast.Call(func=ast.Attribute(attr="glob"), args=[_]):
            return True
        case ast.Call(func=ast.Attribute(value=receiver, attr=name), args=[]):
            return name in OF_PATH and ast.unparse(receiver) != "entry"
        case ast.Attribute(value=ast.Name(id="Path"), attr=name):
            return name in OF_PATH
    return False


def test_the_product_asks_no_path_itself() -> None:
    sources = Path(veil.__file__).parent
    found = [path for path in sources.rglob("*.py") if any(map(asks_a_path, nodes_of(path.read_text())))]
    assert {str(path.relative_to(sources)) for path in found} == ASKING.keys(), "use veil.base.presence"


def test_the_answers_are_those_of_a_path(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    for name, target in {"link": "file", "dangling": "missing", "loop": "loop"}.items():
        (tmp_path / name).symlink_to(target)
    for name in ("/", ".", "file", "file/below", "link", "dangling", "loop", "missing", "nul\0"):
        path = tmp_path / name
        assert [ask(path) for ask in QUESTIONS] == [getattr(path, ask.__name__)() for ask in QUESTIONS], name
    (tmp_path / "folder/.inner").mkdir(parents=True)
    for pattern in ("*", "f*", "[!f]*", "*/*", "*/.inner", "folder/*", "file", "file/*", "missing", "missing/*"):
        assert sorted(presence.glob(tmp_path, pattern)) == sorted(tmp_path.glob(pattern)), pattern


@pytest.mark.parametrize("code", [errno.EIO, errno.EACCES])
def test_an_error_of_the_disk_or_of_rights_is_raised(code: int, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*arguments: object, **options: object) -> None:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(Path, "stat", fail)
    monkeypatch.setattr(os, "listdir", fail)
    for pattern in ("channel-*.db", "tokens") if code == errno.EIO else ():
        with pytest.raises(OSError, match=os.strerror(code)):
            list(presence.glob(Path("node"), pattern))
    for ask in QUESTIONS:
        with pytest.raises(OSError, match=os.strerror(code)):
            ask(Path("journal.db"))
