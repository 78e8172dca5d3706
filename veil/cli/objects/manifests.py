"""Loads the objects that a command is given, by -f (files, directories, standard input) or -k, and checks them."""

import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain, islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO

import click

from veil.base import presence
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.output import print_warning
from veil.errors import AlreadyExists, ConfigInvalid, FieldError, Forbidden, ManifestInvalid, NotFound

if TYPE_CHECKING:
    from veil.client.kinds import Obj
    from veil.model.manifest.validation.validate import GivenObject

FILES_MAX = 1000
STDIN = "-"

SOLE_MAX_BYTES = 16 << 10
"""A larger file is checked before it is sent. It may be a long list, which would be read twice."""


def load_manifests(paths: Sequence[str], *, recursive: bool = False, rules: bool = True) -> list[GivenObject]:
    """Returns the valid objects of all manifests, namespaces first. Without ``rules`` only their schemas judge them.

    Raises ManifestInvalid with the errors of all files, ConfigInvalid for files that cannot be read.
    """
    return _checked(_texts(paths, recursive), rules=rules)


@contextmanager
def manifests_to_send(paths: Sequence[str], *, recursive: bool) -> Iterator[list[GivenObject]]:
    """Yields what :func:`load_manifests` returns, for a block that sends each object to a node.

    The node checks a single object against its schema, and nothing can be stored half. So this process loads the validator only
    if the block fails, to name the line of each error. Loading it is slower than reading the file.
    """
    texts = _texts(paths, recursive)
    first = list(islice(texts, 2))
    sole = _sole_object(*first[0]) if len(first) == 1 else None
    if sole is None:
        yield _checked(chain(first, texts))
        return
    try:
        yield [sole]
    except Exception:
        _checked(first)
        raise


def _sole_object(name: str, text: bytes) -> GivenObject | None:
    """Returns the file's object, if it has only one that is sent without a warning."""
    from veil.model.manifest.dialects import read_otherwise
    from veil.model.manifest.parse import GIVEN_FILE
    from veil.model.manifest.validation.validate import read_unchecked

    if len(text) > SOLE_MAX_BYTES or b"\n---" in text:
        return None
    sole = read_unchecked(text, name, limits=GIVEN_FILE)
    if sole is None or sole.obj["kind"] == "PodDisruptionBudget" or any(read_otherwise(text, name)):
        return None
    return sole


def _checked(texts: Iterable[tuple[str, bytes]], *, rules: bool = True) -> list[GivenObject]:
    from veil.model.manifest.dialects import read_otherwise
    from veil.model.manifest.parse import GIVEN_FILE
    from veil.model.manifest.schemas import APPLIED_KINDS
    from veil.model.manifest.validation.validate import read_given

    objects: list[GivenObject] = []
    errors: list[FieldError] = []
    hint = ""
    for name, text in texts:
        try:
            objects += read_given(text, name, kinds=APPLIED_KINDS, left_out=print_warning, rules=rules, limits=GIVEN_FILE)
            for difference in read_otherwise(text, name):
                print_warning(difference)
        except ManifestInvalid as invalid:
            errors += invalid.errors
            hint = invalid.hint or hint
    if errors:
        raise ManifestInvalid(errors, hint=hint)
    return sorted(objects, key=lambda manifest: APPLIED_KINDS.index(manifest.obj["kind"]))


def in_namespace(obj: Obj, connection: NodeConnection, given: str) -> Obj:
    """Returns ``obj`` with its namespace: its own, ``given``, or the context's.

    Raises ConfigInvalid when the first two differ.
    """
    from veil.model.manifest.schemas import is_namespaced

    if not is_namespaced(obj["kind"]):
        return obj
    own_namespace = obj["metadata"].get("namespace", "")
    if own_namespace and given and own_namespace != given:
        raise ConfigInvalid(
            f"{obj['kind']} {obj['metadata']['name']} is in namespace {own_namespace}, not {given}",
            hint="leave out -n, or change the manifest",
        )
    return {**obj, "metadata": {**obj["metadata"], "namespace": own_namespace or connection.namespace(given)}}


def with_effect(objects: list[GivenObject], connection: NodeConnection | None, namespace: str) -> list[GivenObject]:
    """Returns the objects without roles for ServiceAccounts and budgets that the node would refuse, and warns of each.

    Roles that the node at ``connection`` stores are kept: the stored one may still count for a person.
    """
    from veil.model.manifest.validation.roles import NO_TOKENS, is_for_accounts

    effective = []
    all_objects = [manifest.obj for manifest in objects]
    for manifest in objects:
        if is_for_accounts(manifest.obj, all_objects) and not (connection and _is_stored(manifest.obj, connection, namespace)):
            print_warning(
                str(FieldError("kind", f"{manifest.obj['kind']} is left out: {NO_TOKENS}", manifest.file, manifest.line))
            )
        elif connection and (reason := _why_no_budget(manifest.obj, connection, namespace)):
            print_warning(str(FieldError("kind", f"{manifest.obj['kind']} is left out: {reason}", manifest.file, manifest.line)))
        else:
            effective.append(manifest)
    return effective


def _why_no_budget(obj: Obj, connection: NodeConnection, namespace: str) -> str:
    """Returns why the node would refuse this PodDisruptionBudget; empty if it would not, and for other kinds.

    Release 0.8.0 left all budgets out, so its nodes and the roles of its users know none.
    """
    from veil.client.kinds import DISRUPTION_BUDGETS

    if obj["kind"] != DISRUPTION_BUDGETS.kind:
        return ""
    where = obj["metadata"].get("namespace") or connection.namespace(namespace)
    try:
        with connection.client() as client:
            client.find(DISRUPTION_BUDGETS, obj["metadata"]["name"], where)
            with suppress(Forbidden):
                client.list(DISRUPTION_BUDGETS, where)
    except Forbidden:
        return "your role needs poddisruptionbudgets in the group veil.dev"
    except NotFound:
        return "this node serves none: update it"
    return ""


def to_apply(objects: list[GivenObject], connection: NodeConnection | None, namespace: str) -> list[GivenObject]:
    """Returns the objects that the marks of Helm, Argo CD and Flux let through, and warns. Raises ManifestInvalid."""
    from veil.model.manifest.fates.marks import Effect, mark_with
    from veil.model.manifest.fates.verdicts import rulings

    all_rulings = rulings(objects)
    if refusals := [refusal for ruling in all_rulings for refusal in ruling.refusals]:
        raise ManifestInvalid(refusals, hint="nothing was applied")
    applicable = []
    for manifest, ruling in zip(objects, all_rulings, strict=True):
        for warning in ruling.warnings:
            print_warning(str(warning))
        if (
            connection
            and (mark := mark_with(manifest.obj, Effect.CREATED_ONLY))
            and _is_stored(manifest.obj, connection, namespace)
        ):
            print_warning(f"{manifest.file}:{manifest.line}: the object exists and stays as it is, because it is marked {mark}")
        elif not ruling.is_left_out:
            applicable.append(manifest)
    return applicable


def _is_stored(obj: Obj, connection: NodeConnection, namespace: str) -> bool:
    """True if the node has the object. False for a user who may not read it, such as an editor who applies a chart with roles."""
    from veil.client.kinds import of_object

    metadata = obj["metadata"]
    with connection.client() as client, suppress(Forbidden):
        return bool(client.find(of_object(obj), metadata["name"], metadata.get("namespace") or connection.namespace(namespace)))
    return False


@contextmanager
def at_its_line(given: GivenObject) -> Iterator[None]:
    """Adds the file and line of ``given`` to the errors with which a node refuses it."""
    try:
        yield
    except ManifestInvalid as invalid:
        errors = [error._replace(file=given.file, line=given.line) for error in invalid.errors]
        if not errors:
            raise
        raise ManifestInvalid(errors, hint=invalid.hint) from invalid
    except AlreadyExists as error:
        raise AlreadyExists(f"{given.file}:{given.line}: {error.message}", hint=error.hint) from error


def _texts(paths: Sequence[str], recursive: bool) -> Iterator[tuple[str, bytes]]:
    """Yields the name and content of each file, so that only one is in memory."""
    from veil.model.manifest.bundled import look_up
    from veil.model.manifest.parse import SUFFIXES

    sources: list[str | Path] = []
    for path in paths:
        if path == STDIN or path.lower().startswith(("http://", "https://")):
            sources.append(path)
        elif files := _files(look_up(Path(path)), recursive):
            sources += files
        else:
            raise ConfigInvalid(f"{path}: no manifest in it", hint=f"manifests end with {', '.join(SUFFIXES)}")
    if len(sources) > FILES_MAX:
        raise ConfigInvalid(f"{len(sources)} files are too many: FILES_MAX is {FILES_MAX}", hint="apply them in parts")
    for source in sources:
        if isinstance(source, Path):
            yield str(source), _read(source)
        elif source == STDIN:
            yield "<stdin>", _within_limit(sys.stdin.buffer)
        else:
            from veil.cli.objects.manifest_urls import fetch

            yield source, fetch(source)


def _files(path: Path, recursive: bool) -> list[Path]:
    from veil.model.manifest.parse import SUFFIXES

    if not presence.is_dir(path):
        return [path]
    entries = path.rglob("*") if recursive else presence.glob(path, "*")
    return sorted(file for file in entries if file.suffix in SUFFIXES and presence.is_file(file))


def _within_limit(stream: BinaryIO) -> bytes:
    """Reads what a file may hold, and one byte more for the parser to refuse. A pipe has no size to ask for."""
    from veil.model.manifest.parse import GIVEN_FILE

    return stream.read(GIVEN_FILE.size_bytes + 1)


def _read(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            return _within_limit(file)
    except OSError as error:
        raise ConfigInvalid(
            f"{path}: cannot be read: {error.strerror}", hint="name a manifest, a directory, a URL, or -"
        ) from error


def manifest_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Adds the options ``files``, ``recursive`` and ``kustomize``, for :func:`given_objects`."""
    options = (
        click.option(
            "-f", "--filename", "files", multiple=True, help="a manifest, a directory, a URL, or - for stdin; repeatable"
        ),
        click.option("-R", "--recursive", is_flag=True, help="read subdirectories too"),
        click.option("-k", "--kustomize", metavar="DIR", help="build this directory as a GitSource does, instead of -f"),
    )
    for option in reversed(options):
        command = option(command)
    return command


def given_objects(
    files: Sequence[str],
    kustomize: str | None,
    connection: NodeConnection | None,
    namespace: str,
    *,
    recursive: bool,
    rules: bool = True,
) -> list[GivenObject]:
    """Returns the valid objects, namespaces first. Raises what :func:`load_manifests` raises."""
    if kustomize is None:
        if not files:
            raise click.UsageError("Missing option '-f' / '--filename', or '-k' / '--kustomize'.")
        return load_manifests(files, recursive=recursive, rules=rules)
    if files or recursive:
        raise click.UsageError("-k builds one directory: it takes neither -f nor -R.")
    from veil.errors import ConfigInvalid, NotFound
    from veil.features.gitops.fetch.working_tree import build_folder

    folder = Path(kustomize)
    if not presence.is_dir(folder):
        raise ConfigInvalid(f"{kustomize} is not a directory", hint="name the directory that has the kustomization.yaml")
    where = connection.namespace(namespace) if connection else namespace
    try:
        objects = build_folder(
            folder, left_out=print_warning, namespace=where, stored=lambda: _stored_contents(connection, where)
        )
    except NotFound as error:
        raise ConfigInvalid(error.message) from None
    if not objects:
        raise ConfigInvalid(f"{kustomize}: no object in it")
    return (
        _with_stored_draws(objects, connection, where) if connection and any(manifest.random for manifest in objects) else objects
    )


def _stored_contents(connection: NodeConnection | None, namespace: str) -> dict[str, Obj]:
    from veil.features.gitops.sync.cluster import CONTENT_KINDS, resource_of, stored_specs

    if connection is None:
        return {}
    with connection.client() as client:
        return stored_specs({kind: client.list(resource_of(kind), namespace)["items"] for kind in CONTENT_KINDS})


def _with_stored_draws(objects: list[GivenObject], connection: NodeConnection, namespace: str) -> list[GivenObject]:
    """Returns the objects with the random passwords that are in use."""
    from veil.client.kinds import of_object
    from veil.features.gitops.build.random_values import with_stored_draws
    from veil.model.manifest.schemas import identity_of

    with_random = {identity_of(manifest.obj): manifest for manifest in objects if manifest.random}
    live = {}
    with connection.client() as client:
        for identity, manifest in with_random.items():
            live[identity] = (
                client.find(of_object(manifest.obj), identity[2], manifest.obj["metadata"].get("namespace") or namespace) or {}
            )
    updated_objects = with_stored_draws(with_random, live)
    return [manifest._replace(obj=updated_objects.get(identity_of(manifest.obj), manifest.obj)) for manifest in objects]
