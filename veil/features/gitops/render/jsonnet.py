"""Has the program jsonnet evaluate a file as Argo CD does, without arguments: it gives an object, or a list of them."""

import json
import re
from contextlib import suppress
from posixpath import dirname

from veil.errors import InvalidInput, NotFound
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.render.output import objects_in
from veil.features.gitops.render.programs import WORK, RenderPrograms

_IMPORT = re.compile(rb"""\bimport(?:str|bin)?\s*@?["']([^"'\n]+)""")
"""Jsonnet imports only by literal names."""


def jsonnet_objects(files: CommitFiles, path: str, programs: RenderPrograms) -> list[BuiltObject]:
    """Returns the objects of one file. Raises InvalidInput."""
    folder = dirname(path)
    texts = {}
    waiting = [path]
    for name in waiting:
        with suppress(NotFound):  # the program reports it, unless the import is in a comment
            real, kind = files.find(name)
            if kind is EntryKind.FILE and name not in texts:
                texts[name] = files.text(real)
                waiting += _imported(texts[name], dirname(name)) + _imported(texts[name], folder)
    value = json.loads(programs.run(["jsonnet", "--jpath", f"{WORK}/{folder}", f"{WORK}/{path}"], texts))
    documents = (json.dumps(obj, ensure_ascii=False) for obj in (value if isinstance(value, list) else [value]))
    return objects_in("\n---\n".join(documents).encode(), path)


def _imported(text: bytes, folder: str) -> list[str]:
    paths = []
    for name in _IMPORT.findall(text):
        with suppress(InvalidInput):  # it leaves the repository
            paths.append(below(folder, name.decode(errors="replace")))
    return paths
