"""Names, loads and lists the images that the daemon pulls and keeps."""

import asyncio
import base64
import contextlib
import io
import json
import logging
import tarfile
import tempfile
import threading
from pathlib import Path
from typing import IO

from veil.errors import Conflict, Forbidden, ImageUnavailable, NotFound, RuntimeFailed
from veil.runtime.docker.connection import DockerConnection
from veil.runtime.images.credentials import RegistryLogin, elsewhere, usable
from veil.runtime.images.layout import LayoutSource
from veil.runtime.images.oci import Manifest, resolve
from veil.runtime.images.pull_policy import PULL_MAX_S, PullPolicy, asks_again, never_pulled, not_from_home
from veil.runtime.images.reference import ImageReference, check_registry, parse_reference
from veil.runtime.images.registries import Registries
from veil.runtime.ports import Image

log = logging.getLogger(__name__)

LOAD_TIMEOUT_S = 120.0


class DockerImages:
    """Pulls images through the daemon. ``guarded`` is this driver's own file of the names fetched with a caller's login.

    The daemon resolves names itself and follows registries wherever they lead: what a caller may have asked is looked at once,
    before the daemon is told.
    """

    def __init__(self, connection: DockerConnection, registries: Registries, guarded: Path) -> None:
        self._connection = connection
        self._registries = registries
        self._guarded = guarded
        self._guarding = threading.Lock()
        self._granted: set[tuple[str, str, RegistryLogin]] = set()
        """Guarded names with the manifest that the registry gave to this login."""
        self._given_to_all: set[tuple[str, str]] = set()
        """Names with the manifest that the registry gave to a caller that is not trusted."""

    async def digest(self, name: str) -> str:
        """Returns the digest of an image's manifest, or of its config where the daemon keeps no manifest (a loaded image).

        Raises ImageUnavailable.
        """
        return (await self._find(parse_reference(name)))[0]

    async def user(self, name: str) -> str:
        """Returns the user that an image wants to run as. Raises ImageUnavailable."""
        try:
            found = await self._connection.call("GET", f"/images/{parse_reference(name)}/json")
        except NotFound as error:
            raise ImageUnavailable(f"image {name} is not here", hint="pull it first") from error
        return str((found.get("Config") or {}).get("User") or "")

    async def _find(self, reference: ImageReference) -> tuple[str, bool]:
        """Its digest, and whether it came from a registry."""
        try:
            found = await self._connection.call("GET", f"/images/{reference}/json")
        except NotFound as error:
            raise ImageUnavailable(f"image {reference} is not here", hint="pull it first") from error
        digests = [one.partition("@")[2] for one in found.get("RepoDigests") or []]
        return str(reference.digest or (digests[0] if digests else found["Id"])), bool(digests)

    async def pull(self, name: str, login: RegistryLogin | None, policy: PullPolicy | None, *, trusted: bool) -> str:
        """Makes an image present and returns its digest. ``login``: the caller's own; ``trusted``: see :class:`Registries`.

        An image that is here and not given to the caller is fetched again, of which the daemon does what is new.
        """
        reference = parse_reference(name)
        if reference.scope:
            raise not_from_home(reference)
        full, here, would_do, own = str(reference), "", False, usable(login)
        guarded = full in await asyncio.to_thread(self._read_guarded)
        with contextlib.suppress(ImageUnavailable):
            here, pulled = await self._find(reference)
            if guarded:
                would_do = own is not None and (full, here, own) in self._granted
            else:
                would_do = trusted or not pulled or (full, here) in self._given_to_all
                would_do = would_do or await asyncio.to_thread(self._registries.gives_to_all, reference)
            if would_do and not asks_again(reference, policy, pulled=pulled):
                return here
        if policy is PullPolicy.NEVER:
            raise never_pulled(reference, guarded=bool(here))
        check_registry(reference)
        try:
            return await self._renew(reference, login, here, guarded=guarded, trusted=trusted)
        except ImageUnavailable as error:
            if policy is not None or not would_do:
                raise
            log.warning("%s: using the local image, which may be out of date", error.message)
            return here

    async def _renew(
        self, reference: ImageReference, login: RegistryLogin | None, here: str, *, guarded: bool, trusted: bool
    ) -> str:
        """What the registry has now. It is guarded if it is new and came with a caller's login."""
        full, own = str(reference), usable(login)
        used = await asyncio.to_thread(self._registries.login, login, reference, trusted=trusted)
        try:
            await asyncio.to_thread(self._registries.check, reference, trusted=trusted)
        except Forbidden as error:
            raise ImageUnavailable(f"image {full}: {error.message}", hint=error.hint) from error
        if own is not None and not guarded:
            await asyncio.to_thread(self._guard, full)
        try:
            await self._fetch(reference, used)
        finally:
            if own is not None and not guarded and here and await self.digest(full) == here:
                await asyncio.to_thread(self._unguard, full)
        digest = await self.digest(full)
        if own is not None:
            self._granted.add((full, digest, own))
        elif not trusted:
            self._given_to_all.add((full, digest))
        return digest

    def _read_guarded(self) -> set[str]:
        return set(self._guarded.read_text().splitlines()) if self._guarded.exists() else set()

    def _guard(self, name: str) -> None:
        """Guards a name before its image is here: a crash in between guards what is not there."""
        with self._guarding, self._guarded.open("a") as file:
            file.write(f"{name}\n")

    def _unguard(self, name: str) -> None:
        """Nothing new came. Each caller takes back the line that it wrote."""
        with self._guarding:
            names = self._guarded.read_text().splitlines()
            names.remove(name)
            self._guarded.write_text("".join(f"{one}\n" for one in names))

    async def _fetch(self, reference: ImageReference, login: RegistryLogin | None) -> None:
        headers = {"X-Registry-Auth": _auth(given, reference.registry)} if (given := usable(login)) else None
        query = {"fromImage": f"{reference.registry}/{reference.repository}", "tag": reference.wanted}
        try:
            async with self._connection.open(
                "POST", "/images/create", query=query, headers=headers, timeout_s=PULL_MAX_S
            ) as response:
                async for line in response.content:
                    if problem := json.loads(line).get("error"):
                        raise _not_pulled(reference, str(problem), login)
        except (NotFound, RuntimeFailed) as error:
            if isinstance(error, ImageUnavailable):
                raise
            raise _not_pulled(reference, error.message, login) from error

    async def load(self, name: str, archive: Path) -> str:
        full = str(parse_reference(name))
        async with LayoutSource(archive) as source:
            manifest = await resolve(source, full)
        with tempfile.TemporaryFile() as file:
            await asyncio.to_thread(as_docker_archive, archive, full, manifest, file)
            async with self._connection.open(
                "POST", "/images/load", data=file, headers={"Content-Type": "application/x-tar"}, timeout_s=LOAD_TIMEOUT_S
            ) as response:
                said = await response.text()
        if '"error"' in said:
            raise ImageUnavailable(f"{archive} was not loaded: {said[:200]}", hint="is it an OCI image layout?")
        return manifest.descriptor.digest

    async def list(self) -> list[Image]:
        listed = await self._connection.call("GET", "/images/json")
        return [
            Image(name=str(parse_reference(tag)), pulled=bool(one.get("RepoDigests")))
            for one in listed
            for tag in one.get("RepoTags") or []
            if tag != "<none>:<none>"
        ]

    async def size_bytes(self, name: str) -> int:
        try:
            return int((await self._connection.call("GET", f"/images/{parse_reference(name)}/json"))["Size"])
        except NotFound:
            return 0

    async def remove(self, name: str) -> None:
        try:
            await self._connection.call("DELETE", f"/images/{parse_reference(name)}", query={"force": "0"})
        except NotFound:
            return
        except Conflict as error:
            raise Conflict(f"image {name} is in use: {error.message}", hint="the daemon keeps it for its containers") from error


def _auth(login: RegistryLogin, registry: str) -> str:
    said = {"username": login.username, "password": login.password.reveal().decode(), "serveraddress": registry}
    if token := login.identity_token.reveal().decode():
        said = {"identitytoken": token, "serveraddress": registry}
    return base64.urlsafe_b64encode(json.dumps(said).encode()).decode()


def _not_pulled(reference: ImageReference, why: str, login: RegistryLogin | None) -> ImageUnavailable:
    said = f"image {reference} cannot be fetched: {why[:200]}{elsewhere(login)}"
    return ImageUnavailable(said, hint="check its name and the registry's login")


def as_docker_archive(archive: Path, name: str, manifest: Manifest, into: IO[bytes]) -> None:
    """Writes what ``manifest`` names of the layout's tar, with the ``manifest.json`` that `docker load` goes by."""
    config, layers = _blob(manifest.config.digest), [_blob(layer.digest) for layer in manifest.layers]
    try:
        with tarfile.open(archive) as layout, tarfile.open(fileobj=into, mode="w") as out:
            for blob in dict.fromkeys((config, *layers)):
                out.addfile(layout.getmember(blob), layout.extractfile(blob))
            data = json.dumps([{"Config": config, "RepoTags": [name], "Layers": layers}]).encode()
            added = tarfile.TarInfo("manifest.json")
            added.size = len(data)
            out.addfile(added, io.BytesIO(data))
    except (OSError, tarfile.TarError, KeyError) as error:
        raise ImageUnavailable(f"{archive} holds only a part of its image: {error}", hint="create the archive again") from error
    into.seek(0)


def _blob(digest: str) -> str:
    return f"blobs/{digest.replace(':', '/')}"
