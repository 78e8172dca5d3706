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

from veil.base import presence
from veil.errors import Conflict, Forbidden, ImageUnavailable, NotFound, RuntimeFailed
from veil.host.runtime.docker.connection import DockerConnection
from veil.host.runtime.images.credentials import RegistryLogin, credential_helper_hint, usable
from veil.host.runtime.images.layout import LayoutSource
from veil.host.runtime.images.oci import Manifest, resolve
from veil.host.runtime.images.pull_policy import PULL_MAX_S, PullPolicy, asks_again, never_pulled, not_from_home
from veil.host.runtime.images.reference import ImageReference, check_registry, parse_reference
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.ports import Image

log = logging.getLogger(__name__)

LOAD_TIMEOUT_S = 120.0


class DockerImages:
    """Pulls images through the daemon. ``guarded`` is this driver's own file of the names fetched with a caller's login.

    The daemon resolves names itself and follows registries wherever they lead. So the driver checks only once, before it calls
    the daemon, whether the caller may use the registry.
    """

    def __init__(self, connection: DockerConnection, registries: Registries, guarded: Path) -> None:
        self._connection = connection
        self._registries = registries
        self._guarded = guarded
        self._guarding = threading.Lock()
        self._granted: set[tuple[str, str, RegistryLogin]] = set()
        """Holds the guarded images that the registry has granted, as (name, manifest digest, login)."""
        self._given_to_all: set[tuple[str, str]] = set()
        """Holds the images that the registry has granted to an untrusted caller, as (name, manifest digest)."""

    async def digest(self, name: str) -> str:
        """Returns the digest of an image's manifest, or of its config where the daemon keeps no manifest (a loaded image).

        Raises ImageUnavailable.
        """
        return (await self._find(parse_reference(name)))[0]

    async def user(self, name: str) -> str:
        """Returns the user that an image wants to run as. Raises ImageUnavailable."""
        try:
            image = await self._connection.call("GET", f"/images/{parse_reference(name)}/json")
        except NotFound as error:
            raise ImageUnavailable(f"image {name} is not here", hint="pull it first") from error
        return str((image.get("Config") or {}).get("User") or "")

    async def _find(self, reference: ImageReference) -> tuple[str, bool]:
        """Returns an image's digest, and whether it came from a registry."""
        try:
            image = await self._connection.call("GET", f"/images/{reference}/json")
        except NotFound as error:
            raise ImageUnavailable(f"image {reference} is not here", hint="pull it first") from error
        digests = [entry.partition("@")[2] for entry in image.get("RepoDigests") or []]
        return str(reference.digest or (digests[0] if digests else image["Id"])), bool(digests)

    async def pull(self, name: str, login: RegistryLogin | None, policy: PullPolicy | None, *, trusted: bool) -> str:
        """Makes an image present and returns its digest. ``login`` is the caller's own. For ``trusted`` see :class:`Registries`.

        An image that is here, but not granted to the caller, is pulled again. The daemon then fetches only what is new.
        """
        reference = parse_reference(name)
        if reference.scope:
            raise not_from_home(reference)
        full_name = str(reference)
        local_digest = ""
        may_use_local = False
        own_login = usable(login)
        guarded = full_name in await asyncio.to_thread(self._read_guarded)
        with contextlib.suppress(ImageUnavailable):
            local_digest, pulled = await self._find(reference)
            if guarded:
                may_use_local = own_login is not None and (full_name, local_digest, own_login) in self._granted
            else:
                may_use_local = trusted or not pulled or (full_name, local_digest) in self._given_to_all
                may_use_local = may_use_local or await asyncio.to_thread(self._registries.gives_to_all, reference)
            if may_use_local and not asks_again(reference, policy, pulled=pulled):
                return local_digest
        if policy is PullPolicy.NEVER:
            raise never_pulled(reference, guarded=bool(local_digest))
        check_registry(reference)
        try:
            return await self._renew(reference, login, local_digest, guarded=guarded, trusted=trusted)
        except ImageUnavailable as error:
            if policy is not None or not may_use_local:
                raise
            log.warning("%s: using the local image, which may be out of date", error.message)
            return local_digest

    async def _renew(
        self, reference: ImageReference, login: RegistryLogin | None, local_digest: str, *, guarded: bool, trusted: bool
    ) -> str:
        """Pulls the registry's current image and returns its digest.

        It is guarded if it is new and came with a caller's login.
        """
        full_name = str(reference)
        own_login = usable(login)
        used_login = await asyncio.to_thread(self._registries.login, login, reference, trusted=trusted)
        try:
            await asyncio.to_thread(self._registries.check, reference, trusted=trusted)
        except Forbidden as error:
            raise ImageUnavailable(f"image {full_name}: {error.message}", hint=error.hint) from error
        if own_login is not None and not guarded:
            await asyncio.to_thread(self._guard, full_name)
        try:
            await self._fetch(reference, used_login)
        finally:
            if own_login is not None and not guarded and local_digest and await self.digest(full_name) == local_digest:
                await asyncio.to_thread(self._unguard, full_name)
        digest = await self.digest(full_name)
        if own_login is not None:
            self._granted.add((full_name, digest, own_login))
        elif not trusted:
            self._given_to_all.add((full_name, digest))
        return digest

    def _read_guarded(self) -> set[str]:
        return set(self._guarded.read_text().splitlines()) if presence.exists(self._guarded) else set()

    def _guard(self, name: str) -> None:
        """Marks a name as guarded. That happens before the pull, so that a crash cannot leave the image unguarded."""
        with self._guarding, self._guarded.open("a") as file:
            file.write(f"{name}\n")

    def _unguard(self, name: str) -> None:
        """Removes the one line that :meth:`_guard` wrote, after a pull that brought nothing new."""
        with self._guarding:
            names = self._guarded.read_text().splitlines()
            names.remove(name)
            self._guarded.write_text("".join(f"{other_name}\n" for other_name in names))

    async def _fetch(self, reference: ImageReference, login: RegistryLogin | None) -> None:
        headers = {"X-Registry-Auth": _auth(usable_login, reference.registry)} if (usable_login := usable(login)) else None
        query = {"fromImage": f"{reference.registry}/{reference.repository}", "tag": reference.digest_or_tag}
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
        full_name = str(parse_reference(name))
        async with LayoutSource(archive) as source:
            manifest = await resolve(source, full_name)
        with tempfile.TemporaryFile() as file:
            await asyncio.to_thread(as_docker_archive, archive, full_name, manifest, file)
            async with self._connection.open(
                "POST", "/images/load", data=file, headers={"Content-Type": "application/x-tar"}, timeout_s=LOAD_TIMEOUT_S
            ) as response:
                answer = await response.text()
        if '"error"' in answer:
            raise ImageUnavailable(f"{archive} was not loaded: {answer[:200]}", hint="is it an OCI image layout?")
        return manifest.descriptor.digest

    async def list(self) -> list[Image]:
        listed = await self._connection.call("GET", "/images/json")
        return [
            Image(name=str(parse_reference(tag)), pulled=bool(image.get("RepoDigests")))
            for image in listed
            for tag in image.get("RepoTags") or []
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
    fields = {"username": login.username, "password": login.password.reveal().decode(), "serveraddress": registry}
    if token := login.identity_token.reveal().decode():
        fields = {"identitytoken": token, "serveraddress": registry}
    return base64.urlsafe_b64encode(json.dumps(fields).encode()).decode()


def _not_pulled(reference: ImageReference, why: str, login: RegistryLogin | None) -> ImageUnavailable:
    message = f"image {reference} cannot be fetched: {why[:200]}{credential_helper_hint(login)}"
    return ImageUnavailable(message, hint="check its name and the registry's login")


def as_docker_archive(archive: Path, name: str, manifest: Manifest, into: IO[bytes]) -> None:
    """Writes what ``manifest`` names of the layout's tar, with the ``manifest.json`` that `docker load` goes by."""
    config = _blob(manifest.config.digest)
    layers = [_blob(layer.digest) for layer in manifest.layers]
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
