"""Loads what `apply`, `diff` and `delete` are given: manifests by -f, or a folder by -k, built as a GitSource builds it."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.objects.manifests import load_manifests
from veil.cli.output import print_warning

if TYPE_CHECKING:
    from veil.client.kinds import Obj


def described_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Adds the options ``files``, ``recursive`` and ``kustomize``, for :func:`described`."""
    options = (
        click.option("-f", "--filename", "files", multiple=True, help="a manifest, a directory, an address, or - (repeatable)"),
        click.option("-R", "--recursive", is_flag=True, help="look into directories below directories"),
        click.option("-k", "--kustomize", metavar="DIR", help="in place of -f: a directory, built as a GitSource builds it"),
    )
    for option in reversed(options):
        command = option(command)
    return command


def described(files: Sequence[str], kustomize: str | None, *, recursive: bool) -> "list[Obj]":
    """Returns the valid objects, namespaces first. Raises what :func:`veil.cli.objects.manifests.load_manifests` raises."""
    if kustomize is None:
        if not files:
            raise click.UsageError("Missing option '-f' / '--filename', or '-k' / '--kustomize'.")
        return load_manifests(files, recursive=recursive)
    if files or recursive:
        raise click.UsageError("-k builds one directory: it takes neither -f nor -R.")
    from veil.errors import ConfigInvalid, NotFound
    from veil.gitops.build.working_tree import build_folder

    folder = Path(kustomize)
    if not folder.is_dir():
        raise ConfigInvalid(f"{kustomize}: is no directory", hint="name the one with the kustomization.yaml")
    try:
        objects = build_folder(folder, left_out=print_warning)
    except NotFound as error:
        raise ConfigInvalid(error.message) from None
    if not objects:
        raise ConfigInvalid(f"{kustomize}: no object in it")
    return objects
