"""Generates a kustomization's ConfigMaps and Secrets from files and texts, with a digest of the content in their names."""

import base64
import hashlib
import json
import re
from collections.abc import Iterator
from dataclasses import replace
from posixpath import basename
from typing import Any

from veil.errors import InvalidInput
from veil.features.gitops.build.files import CommitFiles
from veil.features.gitops.build.kustomization import Kustomization
from veil.features.gitops.build.origins import BuiltObject, Origin
from veil.features.gitops.build.problems import Problems, invalid
from veil.features.gitops.build.tree import EntryKind
from veil.model.manifest.values.located import Path

GENERATORS = {"configMapGenerator": "ConfigMap", "secretGenerator": "Secret"}

BASE64_LINE_CHARS = 70
"""Where kustomize breaks base64. The break is a part of what a name is computed from."""

HASH_CHARS = 10
"""How much of a digest a name has."""

_LETTERS = str.maketrans("013ae", "ghkmt")
"""This is Kubernetes' spelling of a digest, which makes no words."""

_GO_ESCAPES = str.maketrans({char: f"\\u{ord(char):04x}" for char in "<>&\u2028\u2029"})
"""Go's JSON escapes these characters, and Python's does not."""


def generated(
    objects: list[BuiltObject], kustomization: Kustomization, files: CommitFiles, problems: Problems
) -> list[BuiltObject]:
    """Returns ``objects`` with what the generators of a kustomization make. One that merges changes the object of its name."""
    for field, kind in GENERATORS.items():
        for path, entry in kustomization.items(field):
            with problems.collected(kustomization.located, path):
                objects = _added(
                    objects, _Generator(kustomization, files, path, entry, kind).generate(), entry.get("behavior", "create")
                )
    return objects


def _added(objects: list[BuiltObject], new: BuiltObject, behavior: str) -> list[BuiltObject]:
    namesakes = [
        obj for obj in objects if obj.kind == new.kind and new.name in (obj.name, *obj.names) and _is_in_namespace_of(obj, new)
    ]
    if behavior in ("create", "unspecified") and not namesakes:
        return [*objects, new]
    if behavior in ("create", "unspecified"):
        raise InvalidInput(f"{new.kind} {new.name} already exists, in {namesakes[0].begins}: give this one `behavior: merge`")
    if len(namesakes) != 1:
        others = f"{len(namesakes)} objects have that name" if namesakes else "there is none"
        raise InvalidInput(f"`behavior: {behavior}` needs one {new.kind} {new.name} of resources, and {others}")
    return [_merge_or_replace(obj, new, behavior) if obj is namesakes[0] else obj for obj in objects]


def _is_in_namespace_of(obj: BuiltObject, new: BuiltObject) -> bool:
    """True if the generator names no namespace, or that of ``obj``."""
    return not (namespace := new.value["metadata"].get("namespace")) or obj.value["metadata"].get("namespace") == namespace


def _merge_or_replace(obj: BuiltObject, new: BuiltObject, behavior: str) -> BuiltObject:
    """Returns ``obj`` with the contents of ``new`` alone, or with both. Its name has a digest if both should have one."""
    if behavior == "merge" and obj.value.get("stringData"):
        raise invalid(obj, ("stringData",), "is lost when a generator merges into this Secret: write data, in base64")
    kept = ("apiVersion", "kind", "metadata", *(("data", "binaryData") if behavior == "merge" else ()))
    changed = replace(obj, value={key: value for key, value in obj.value.items() if key in kept})
    for path, value in _leaves(new.value):
        if path[0] != "metadata" or path[1] in ("labels", "annotations"):
            changed = changed.put(path, value, new.origin(path))
    return replace(changed, has_digest=obj.has_digest and new.has_digest)


def _leaves(value: dict[str, Any], path: Path = ()) -> Iterator[tuple[Path, Any]]:
    for key, item in value.items():
        if isinstance(item, dict):
            yield from _leaves(item, (*path, key))
        else:
            yield (*path, key), item


class _Generator:
    """Makes the object of one entry of a kustomization's generators."""

    def __init__(self, kustomization: Kustomization, files: CommitFiles, path: Path, entry: dict[str, Any], kind: str) -> None:
        self._kustomization = kustomization
        self._files = files
        self._path = path
        self._entry = entry
        self._kind = kind

    def generate(self) -> BuiltObject:
        """Raises InvalidInput, ManifestInvalid and NotFound."""
        entry = self._entry
        origin = self._kustomization.origin(self._path)
        general = self._kustomization.get("generatorOptions") or {}
        own = entry.get("options") or {}
        metadata = {key: entry[key] for key in ("name", "namespace") if entry.get(key)}
        for part in ("labels", "annotations"):
            if notes := {**(general.get(part) or {}), **(own.get(part) or {})}:
                metadata[part] = notes
        value: dict[str, Any] = {"apiVersion": "v1", "kind": self._kind, "metadata": metadata}
        changed: dict[Path, Origin] = {}
        for content_path, name, content in self._contents():
            part, text = self._stored(content)
            if name in value.setdefault(part, {}) or ("data", name) in changed or ("binaryData", name) in changed:
                raise invalid(self._kustomization.located, content_path, f"{name} already exists")
            value[part][name] = text
            changed[part, name] = self._kustomization.origin(content_path)
        if self._kind == "Secret":
            value["type"] = entry.get("type") or "Opaque"
        if general.get("immutable") or own.get("immutable"):
            value["immutable"] = True
        is_plain = general.get("disableNameSuffixHash") or own.get("disableNameSuffixHash")
        return BuiltObject(value=value, file=origin.file, lines={(): origin.line}, changed=changed, has_digest=not is_plain)

    def _stored(self, content: bytes) -> tuple[str, str]:
        """Returns the field in which ``content`` is stored, and its text there."""
        if self._kind == "ConfigMap":
            try:
                return "data", content.decode()
            except UnicodeDecodeError:
                return "binaryData", _base64(content)
        return "data", _base64(content)

    def _contents(self) -> Iterator[tuple[Path, str, bytes]]:
        """Yields where each content is named, its own name, and what it is."""
        entry = self._entry
        envs: list[tuple[Path, str]] = [(("envs", index), name) for index, name in enumerate(entry.get("envs") or ())]
        envs += [(("env",), entry["env"])] if entry.get("env") else []
        path: Path
        for path, name in envs:
            for key, text in _variables(self._file(name), name):
                yield (*self._path, *path), key, text.encode()
        for index, text in enumerate(entry.get("literals") or ()):
            path = (*self._path, "literals", index)
            key, equals, literal = text.partition("=")
            if not key or not equals:
                raise invalid(self._kustomization.located, path, f"{text} is not a literal: write NAME=TEXT")
            if len(literal) > 1 and literal[0] == literal[-1] and literal[0] in "\"'":
                literal = literal[1:-1]
            yield path, key, literal.encode()
        for index, text in enumerate(entry.get("files") or ()):
            path = (*self._path, "files", index)
            key, equals, name = text.rpartition("=")
            if "=" in key or (equals and not (key and name)):
                raise invalid(self._kustomization.located, path, f"{text} is not a file: write PATH or NAME=PATH")
            yield path, key or basename(name), self._file(name)

    def _file(self, name: str) -> bytes:
        path, kind = self._kustomization.find(self._files, name)
        if kind is not EntryKind.FILE:
            raise InvalidInput(f"{name} is a folder: name its files")
        return self._files.text(path) if self._kind == "Secret" else self._files.raw(path)


def _variables(content: bytes, name: str) -> Iterator[tuple[str, str]]:
    """Yields the variables of a file with a NAME=TEXT in each line. Raises InvalidInput."""
    try:
        lines = content.decode("utf-8-sig").split("\n")
    except UnicodeDecodeError as error:
        raise InvalidInput(f"{name} is not UTF-8 text: name it under files") from error
    for number, line in enumerate(lines, start=1):
        text = line.removesuffix("\r").lstrip()
        if not text or text.startswith("#"):
            continue
        key, equals, value = text.partition("=")
        if not equals:
            raise InvalidInput(
                f"{name}:{number}: {key} has no value, and Veil does not read the builder's environment: write {key}=…"
            )
        yield key, value


def _base64(content: bytes) -> str:
    text = base64.b64encode(content).decode()
    if len(text) < BASE64_LINE_CHARS:
        return text
    return re.sub(f"(.{{1,{BASE64_LINE_CHARS}}})", r"\1\n", text)


def digest_of(obj: BuiltObject) -> str:
    """Returns the digest that kustomize appends to the name of a generated object. It covers the content, and not the name."""
    value = obj.value
    hashed = {"kind": obj.kind, "name": "", "data": value.get("data") or ""}
    if obj.kind == "Secret":
        hashed["type"] = value.get("type") or ""
    other = "stringData" if obj.kind == "Secret" else "binaryData"
    if value.get(other):
        hashed[other] = value[other]
    text = json.dumps(hashed, sort_keys=True, separators=(",", ":"), ensure_ascii=False).translate(_GO_ESCAPES)
    return hashlib.sha256(text.encode()).hexdigest()[:HASH_CHARS].translate(_LETTERS)
