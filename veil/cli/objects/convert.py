"""Implements `veil convert`, which turns a compose file into manifests."""

import os
from collections.abc import Iterator, Mapping
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.base import presence
from veil.client.command_line.output import print_warning

if TYPE_CHECKING:
    from veil.model.manifest.compose.convert import Converted
    from veil.model.manifest.compose.draft import Found

USUAL_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")


@click.command()
@click.option(
    "-f", "--filename", "file", type=click.Path(path_type=Path), help="the compose file (default: the one in this directory)"
)
def convert(file: Path | None) -> None:
    """Turn a compose file into manifests, and print them for `veil apply -f -`.

    Warnings and comments name what Veil has no equivalent for. The command refuses a file if converting it would lose data or
    open a network. The manifests contain the files that the services mount, secrets included.

    A service becomes a Deployment; a StatefulSet if it has a hostname; or a Job if others wait for
    service_completed_successfully. Its healthcheck becomes a readiness probe, without start_period.

    A volume, or a folder that a service writes to, becomes a claim of 1 GiB: copy existing data with `veil cp`. An image's
    VOLUME gets no claim. Other local files, configs and secrets become ConfigMaps and Secrets.

    Ports become a Service of type LoadBalancer, or for UDP a port of the service's node. Networks that separate services or are
    internal become NetworkPolicies. container_name, aliases and links become Services. In all names, _ becomes -.
    """
    path = _compose_file(file)
    manifests = converted(path)
    click.echo(printed(manifests), nl=False)
    for manifest in manifests:
        for remark, line in zip(manifest.remarks, manifest.lines, strict=True):
            print_warning(f"{path}:{line}: {remark}")


def converted(path: Path) -> list[Converted]:
    """Returns the manifests of the compose file at ``path``. Raises ConfigInvalid, ManifestInvalid."""
    from veil.errors import ConfigInvalid
    from veil.model.manifest.compose.convert import convert as manifests_of
    from veil.model.manifest.parse import MANIFEST_MAX_BYTES

    def look(relative_path: str) -> Found:
        target = path.parent / Path(relative_path).expanduser()
        if presence.is_dir(target):
            return _Folder(target)
        return _content(target) if presence.is_file(target) else None

    unset: set[str] = set()
    try:
        env_content = look(".env")
        variables = _variables(path.with_name(".env"), env_content, unset) if isinstance(env_content, bytes) else {}
        folder = str(path.parent.resolve())
        with path.open("rb") as file:
            text = file.read(MANIFEST_MAX_BYTES + 1)
        return manifests_of(text, str(path), look=look, variables=variables | os.environ, folder=folder, unset=unset)
    except OSError as error:
        raise ConfigInvalid(f"{error.filename}: cannot be read: {error.strerror}", hint="name a compose file with -f") from error


def _variables(path: Path, content: bytes, unset: set[str]) -> dict[str, str]:
    from veil.errors import ConfigInvalid
    from veil.model.manifest.compose.variables import variables_of

    try:
        return variables_of(content.decode(errors="replace"), os.environ, unset)
    except ValueError as error:
        raise ConfigInvalid(f"{path}: {error}") from error


class _Folder(Mapping[str, bytes]):
    """Maps the names of the files below a directory to their contents.

    It reads a file only on demand, because there may be a disk full of them.
    It raises OSError if a file or folder that is asked for cannot be read.
    """

    def __init__(self, path: Path) -> None:
        from veil.model.manifest.compose.volumes import FILES_MAX

        self._path = path
        self._errors: list[OSError] = []
        paths = (
            Path(folder) / name
            for folder, _, names in os.walk(path, onerror=self._errors.append, followlinks=True)
            for name in names
        )
        self._names = sorted(str(file.relative_to(path)) for file in islice(filter(presence.is_file, paths), FILES_MAX + 1))

    def __getitem__(self, name: str) -> bytes:
        return _content(self._path / name)

    def __iter__(self) -> Iterator[str]:
        if self._errors:
            raise self._errors[0]
        return iter(self._names)

    def __len__(self) -> int:
        return len(self._names) + len(self._errors)


def _content(path: Path) -> bytes:
    """Reads as much as a manifest can have, and a byte more."""
    from veil.model.manifest.compose.draft import Program
    from veil.model.manifest.compose.volumes import CONTENT_MAX_BYTES

    with path.open("rb") as file:
        content = file.read(CONTENT_MAX_BYTES + 1)
    return Program(content) if os.access(path, os.X_OK) else content


def printed(manifests: list[Converted]) -> str:
    """Returns the manifests as one file, each below the remarks on it."""
    from veil.model.manifest.values.yaml_text import as_yaml

    documents = []
    for obj, remarks, _ in manifests:
        documents.append("".join(f"# {remark}\n" for remark in remarks) + as_yaml(obj, width=120))
    return "---\n".join(documents)


def _compose_file(file: Path | None) -> Path:
    from veil.errors import ConfigInvalid

    path = file or next((Path(name) for name in USUAL_NAMES if presence.is_file(Path(name))), None)
    if path is None:
        raise ConfigInvalid("there is no compose file in this directory", hint="name one with -f")
    override = path.with_name(f"{path.stem}.override{path.suffix}")
    if file is None and presence.is_file(override):
        raise ConfigInvalid(
            f"{override} overrides {path}, and `veil convert` reads only one file",
            hint="convert the file that `docker compose config` prints, or name one with -f",
        )
    return path
