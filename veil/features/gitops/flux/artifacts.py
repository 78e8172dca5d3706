"""Makes the files of an ExternalArtifact by the copies of its ArtifactGenerator. Source: Flux's source-watcher.

A copy works like `cp -r`. ``FOLDER/**`` stands for what is in that folder, and a match of another pattern keeps its whole path.
"""

import json
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from posixpath import dirname, join

from dulwich.ignore import IgnoreFilter

from veil.errors import InvalidInput
from veil.features.gitops.build.files import CommitFiles, below
from veil.features.gitops.build.tree import EntryKind
from veil.features.gitops.flux.ignored import not_ignored
from veil.features.gitops.flux.specs import ArtifactCopy
from veil.features.gitops.flux.values import merged_values, parsed_values

_TARGET = "@artifact/"
_WILDCARD = re.compile(r"[*?\[]")


def copy_into(artifact: dict[str, bytes], copy: ArtifactCopy, files: CommitFiles, ignore: str) -> None:
    """Adds the files of one copy. ``ignore`` has the patterns of their source. Raises InvalidInput, NotFound."""
    if not copy.to.startswith(_TARGET):
        raise InvalidInput(f"the target {copy.to} of a copy must begin with {_TARGET}")
    if any("{" in pattern for pattern in copy.exclude):
        raise InvalidInput("`exclude` with {…} is not supported: write each pattern by itself")
    pattern = below("", copy.origin.partition("/")[2])
    target = below("", copy.to.removeprefix(_TARGET))
    paths = not_ignored(files, list(_matching(files, "", pattern.split("/") if pattern else [])), ignore)
    if not paths and not copy.optional:
        raise InvalidInput(f"no file matches {copy.origin}: correct that copy of the ArtifactGenerator")
    wildcard = _WILDCARD.search(pattern)
    base = dirname(pattern[: wildcard.start()]) if wildcard else pattern
    left_off = dirname(pattern) if not wildcard or pattern == f"{base}/**" else ""
    into_folder = copy.to.endswith("/") or any(name.startswith(f"{target}/") for name in artifact)
    excluded = IgnoreFilter([form.encode() for text in copy.exclude for form in (text, f"{text}/**", *_anywhere(text))])
    for path in paths:
        if excluded.is_ignored(path) or excluded.is_ignored(path.removeprefix(f"{base}/")):
            continue
        name = target if path == pattern and not into_folder else join(target, path.removeprefix(f"{left_off}/"))
        content = files.raw(path)
        if copy.strategy == "Merge" and name in artifact:
            values = merged_values(parsed_values(artifact[name], name), parsed_values(content, path))
            content = json.dumps(values, ensure_ascii=False).encode()
        artifact[name] = content


def _anywhere(pattern: str) -> list[str]:
    """Returns a further pattern for a plain name, which also excludes the folders of that name, at any depth."""
    return [] if "/" in pattern else [f"**/{pattern}/**"]


def _matching(files: CommitFiles, folder: str, steps: list[str]) -> Iterator[str]:
    """Yields the files that match a pattern's steps, and all in the folders that do. It follows no link."""
    files.count(folder)
    for name, kind in files.folder(folder).items():
        if steps and not fnmatchcase(name, steps[0].replace("[^", "[!")):
            continue
        if kind is EntryKind.FOLDER:
            yield from _matching(files, join(folder, name), steps[1:])
        elif kind is EntryKind.FILE and not steps[1:]:
            yield join(folder, name)
