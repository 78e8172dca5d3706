"""Reads the operator's file of datasets. One error makes the whole file invalid: a part of the rules may allow more than all."""

import re
import stat
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any

from veil.errors import ConfigInvalid, FieldError, ManifestInvalid
from veil.host.datasets.addresses import DatabaseAddress, database_address
from veil.host.datasets.rules import AROUND_REVIEW, MOUNT_PATH_DEFAULT, Dataset, Permission
from veil.host.signatures.signers import ImageSigner, read_signer
from veil.model.manifest.parse import MANIFEST_MAX_BYTES, documents
from veil.model.manifest.values.located import Located
from veil.model.wire.datasets import APPROVED_OWNERS_MAX, CONTACT_MAX_BYTES, DATASET_NAME, DATASETS_PER_NODE_MAX

if TYPE_CHECKING:
    from jsonschema import ValidationError

DEFAULT_FILE = "datasets.yaml"
"""This file in the node's directory holds the rules, unless VEIL_DATASETS names another."""

LISTED_MAX = 256
"""How many entries one list of a dataset may have."""

_HINT = "correct the file: no dataset is available until then (docs/how-to/offer-a-dataset.md)"
_LABEL = DATASET_NAME[1:-1]
_WORKLOAD = re.compile(f"{_LABEL}/{_LABEL}")
_MISSING = {"path": ": name the folder with the data, or for a database one with a file that has its address and login"}


def _text(pattern: str, description: str) -> dict[str, Any]:
    return {"type": "string", "pattern": rf"^(?:{pattern})\Z", "description": description}


def _list(item: dict[str, Any]) -> dict[str, Any]:
    return {"type": "array", "items": item, "maxItems": LISTED_MAX, "description": f"a list of at most {LISTED_MAX} entries"}


_FOLDER = _text(r"(/(?!\.\.(/|\Z))[^/\x00-\x1f]+)+/?", "an absolute path of a folder, without ..")
_FIELDS = {
    "path": _FOLDER,
    "mountPath": _FOLDER,
    "nfs": {"type": "boolean", "description": "true or false"},
    "contact": _text(r"[^\x00-\x1f]+", "one line that says whom to ask"),
    "owners": _list(_text("0x[0-9a-fA-F]{40}", "an account: 0x and 40 hexadecimal digits")),
    "images": _list(_text(r"([^@\s]+@)?sha256:[0-9a-f]{64}", "a digest: sha256:… or IMAGE@sha256:…")),
    "signers": _list(_text(r"[^\x00-\x1f]+", "the path of a signer's file")),
    "connectTo": _list({"type": "string", "description": "a workload as NAMESPACE/NAME, or a database as ADDRESS:PORT"}),
    "allow": _list({"enum": [permission.value for permission in Permission], "description": f"one of {', '.join(Permission)}"}),
    "variables": _list(_text("[A-Za-z_][A-Za-z0-9_]*", "the name of an environment variable")),
    "results": {"enum": ["reviewed"], "description": "reviewed, or left out"},
}

SCHEMA: dict[str, Any] = {
    "type": "object",
    "description": "a mapping with the field datasets",
    "required": ["datasets"],
    "additionalProperties": False,
    "properties": {
        "datasets": {
            "type": "object",
            "description": f"a mapping of at most DATASETS_PER_NODE_MAX={DATASETS_PER_NODE_MAX} datasets by their names",
            "maxProperties": DATASETS_PER_NODE_MAX,
            "propertyNames": _text(_LABEL, "named with lower-case letters, digits and -"),
            "additionalProperties": {
                "type": "object",
                "description": "a mapping with path, contact and owners",
                "required": ["path", "contact", "owners"],
                "additionalProperties": False,
                "properties": _FIELDS,
            },
        }
    },
}


def read_content(path: Path, *, required: bool) -> bytes:
    """Returns the file's bytes; none for a missing file that is not ``required``. Blocks. Raises ManifestInvalid."""
    try:
        file_stat = path.stat()
        if stat.S_ISREG(file_stat.st_mode) and not file_stat.st_mode & stat.S_IWOTH:
            with path.open("rb") as file:
                return file.read(MANIFEST_MAX_BYTES + 1)
        problem = "must be a regular file that other users cannot write"
    except OSError as error:
        if isinstance(error, FileNotFoundError) and not required:
            return b""
        problem = f"cannot be read: {error.strerror}"
    raise ManifestInvalid([FieldError("", problem, str(path))], hint=_HINT)


def datasets_in(content: bytes, path: Path) -> dict[str, Dataset]:
    """Returns the datasets in the ``content`` of the file at ``path``. Reads the signers' files. Raises ManifestInvalid."""
    parsed = documents(content, str(path))
    if not parsed:
        return {}
    from jsonschema import Draft202012Validator  # imported late to save memory: most nodes have no datasets

    located = parsed[0]
    errors = [other.error((), "the file may have only one document") for other in parsed[1:]]
    value = _as_written(located)
    errors += [
        field_error for error in Draft202012Validator(SCHEMA).iter_errors(value) for field_error in _explained(error, located)
    ]
    datasets = {} if errors else {name: _dataset(name, fields, located, errors) for name, fields in value["datasets"].items()}
    if (owners := sum(len(dataset.owners) for dataset in datasets.values())) > APPROVED_OWNERS_MAX:
        errors.append(located.error(("datasets",), f"{owners} owners in all, APPROVED_OWNERS_MAX is {APPROVED_OWNERS_MAX}"))
    if errors:
        raise ManifestInvalid(sorted(set(errors), key=lambda error: (error.line, error.message)), hint=_HINT)
    return datasets


def _as_written(located: Located) -> Any:
    """Returns the document with numbers as their typed text. YAML reads an unquoted account or telephone number as a number."""

    def as_typed(value: Any, path: tuple[str | int, ...]) -> Any:
        if isinstance(value, dict):
            return {key: as_typed(item, (*path, key)) for key, item in value.items()}
        if isinstance(value, list):
            return [as_typed(item, (*path, index)) for index, item in enumerate(value)]
        return value if isinstance(value, bool) else located.typed.get(path, value)

    return as_typed(located.value, ())


def _explained(error: ValidationError, located: Located) -> Iterator[FieldError]:
    path = tuple(error.absolute_path)
    schema: Any = error.schema
    value: Any = error.instance
    if error.validator == "additionalProperties":
        for key in value.keys() - schema["properties"].keys():
            yield located.error((*path, key), f"unknown field; the fields are {', '.join(schema['properties'])}")
    elif error.validator == "required":
        yield from (
            located.error(path, f"{key} is missing{_MISSING.get(key, '')}") for key in schema["required"] if key not in value
        )
    else:
        yield located.error((*path, value) if "propertyNames" in error.schema_path else path, f"must be {schema['description']}")


def _dataset(name: str, fields: dict[str, Any], located: Located, errors: list[FieldError]) -> Dataset:
    """Returns one dataset, and adds to ``errors`` the faults that a schema cannot check."""
    if len(fields["contact"].encode()) > CONTACT_MAX_BYTES:
        errors.append(located.error(("datasets", name, "contact"), f"is longer than CONTACT_MAX_BYTES={CONTACT_MAX_BYTES}"))
    signers: list[ImageSigner] = []
    for index, file in enumerate(fields.get("signers", ())):
        try:
            signers.append(read_signer(Path(located.file).parent / file))
        except ConfigInvalid as error:
            errors.append(located.error(("datasets", name, "signers", index), error.message))
    workloads = frozenset(filter(_WORKLOAD.fullmatch, fields.get("connectTo", ())))
    databases: set[DatabaseAddress] = set()
    for index, text in enumerate(fields.get("connectTo", ())):
        try:
            databases |= set() if text in workloads else {database_address(text)}
        except ValueError as error:
            errors.append(located.error(("datasets", name, "connectTo", index), str(error)))
    for index, permission in enumerate(fields.get("allow", ()) if "results" in fields else ()):
        if permission in AROUND_REVIEW:
            errors.append(located.error(("datasets", name, "allow", index), f"{permission} would let results leave unreviewed"))
    return Dataset(
        name=name,
        path=Path(fields["path"]),
        mount_path=PurePosixPath(fields.get("mountPath", MOUNT_PATH_DEFAULT)),
        nfs=fields.get("nfs", False),
        contact=str(fields["contact"]),
        owners=frozenset(owner.lower() for owner in fields["owners"]),
        images=frozenset(image.rpartition("@")[2] for image in fields.get("images", ())),
        signers=tuple(signers),
        connect_to=workloads,
        databases=frozenset(databases),
        allow=frozenset(map(Permission, fields.get("allow", ()))),
        variables=frozenset(fields.get("variables", ())),
        is_reviewed="results" in fields,
    )
