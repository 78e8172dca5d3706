"""Reads image references, ``[registry/]repository[:tag][@digest]``, and completes them as Docker users expect.

Source: the OCI distribution specification and the reference grammar of the distribution project.
"""

import ipaddress
import re
from collections.abc import Collection
from dataclasses import dataclass

from veil.base.outbound.servers import Server
from veil.errors import ImageUnavailable

_REPOSITORY = re.compile(r"[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*(?:/[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*)*")
_TAG = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,127}")
_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
_SCOPED = re.compile(r"(.+@sha256:[0-9a-f]{64})#([a-z0-9][a-z0-9.-]*)")
DOCKER_HUB = "docker.io"
NO_REGISTRY = "veil.dev"
"""Images under this name are loaded into nodes: no registry is asked for them."""
_HOST = re.compile(r"(?:[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9a-fA-F:]+\])(?::[0-9]{1,5})?")


@dataclass(frozen=True, slots=True)
class ImageReference:
    """Says where an image is. ``digest`` (may be empty) pins it: then the tag is only decoration."""

    registry: str
    repository: str
    tag: str
    digest: str
    scope: str = ""
    """Follows the digest and a ``#`` if the image is for one namespace alone, and comes from its home nodes."""

    def __str__(self) -> str:
        tag = f":{self.tag}" if self.tag else ""
        scope = f"#{self.scope}" if self.scope else ""
        return f"{self.registry}/{self.repository}{tag}{'@' + self.digest if self.digest else ''}{scope}"

    @property
    def namespace(self) -> str:
        """The namespace of the scope."""
        return self.scope.partition(".")[0]

    def names(self, name: str, digests: Collection[str]) -> bool:
        """True if this stands for the loaded image with that full name and those digests."""
        is_of_repository = name.startswith(tuple(f"{self.registry}/{self.repository}{sign}" for sign in ":@"))
        return name == str(self) or (is_of_repository and self.digest in digests and not self.scope)

    @property
    def digest_or_tag(self) -> str:
        """What to ask the registry for: the digest if there is one."""
        return self.digest or self.tag

    @property
    def endpoint(self) -> str:
        """The registry's address: plain http for loopback addresses, https for all others."""
        host = "registry-1.docker.io" if self.registry == DOCKER_HUB else self.registry
        return f"{'http' if is_loopback(host) else 'https'}://{host}"


def parse_reference(text: str) -> ImageReference:
    """Returns the reference in full. Raises ImageUnavailable when ``text`` names no image."""
    text, scope = scoped.groups() if (scoped := _SCOPED.fullmatch(text)) else (text, "")
    rest, _, digest = text.partition("@")
    head, slash, tail = rest.partition("/")
    if slash and ("." in head or ":" in head or head == "localhost"):
        registry = head
        path = tail
    else:
        registry = DOCKER_HUB
        path = rest
    if registry in (DOCKER_HUB, "index.docker.io"):
        registry = DOCKER_HUB
        path = path if "/" in path else f"library/{path}"
    repository, colon, tag = path.partition(":")
    if not tag and not digest and not colon:
        tag = "latest"
    wrong = (
        not _HOST.fullmatch(registry)
        or not _REPOSITORY.fullmatch(repository)
        or (tag and not _TAG.fullmatch(tag))
        or (colon and not tag)
        or ("@" in text and not _DIGEST.fullmatch(digest))
    )
    if wrong:
        raise ImageUnavailable(
            f"{text!r} is not the name of an image", hint="write it as registry/repository:tag or registry/repository@sha256:…"
        )
    return ImageReference(registry, repository, tag, digest, scope)


def in_scope(image: str, namespace: str, line: str) -> str:
    """Returns the name under which a namespace has ``image``. A scope that it claims becomes the namespace's own.

    ``line``, empty or a dot and a number, distinguishes the namespace from an earlier one of the same name and another owner.
    """
    name, mark, _ = image.partition("#")
    return f"{name}#{namespace}{line}" if mark else image


def without_scope(image: str) -> str:
    return image.partition("#")[0]


def full_name(text: str) -> str:
    """Returns an image's name as runtimes list it; empty for what is no image's name."""
    try:
        return str(parse_reference(text))
    except ImageUnavailable:
        return ""


def has_registry(reference: ImageReference) -> bool:
    """True if there is a registry to ask for the image."""
    host = re.sub(r":[0-9]+$", "", reference.registry.lower())
    return host != NO_REGISTRY and not host.endswith(f".{NO_REGISTRY}")


def check_registry(reference: ImageReference) -> None:
    """Raises ImageUnavailable for an image that no registry may be asked for."""
    if not has_registry(reference):
        raise ImageUnavailable(
            f"image {reference} is on no registry, and was not loaded into this node",
            hint=f"load it there, `veil image load busybox` or an ARCHIVE with `--name {reference}`; or name another image",
        )


def server_of(registry: str) -> Server:
    """Returns the server of a ``host[:port]``. Raises Forbidden."""
    return Server(re.sub(r":[0-9]+$", "", registry).removeprefix("[").removesuffix("]"))


def is_loopback(host: str) -> bool:
    """True if ``host[:port]`` never leaves this machine."""
    name = host.rpartition(":")[0] if re.search(r":[0-9]+$", host) and not host.endswith("]") else host
    name = name.strip("[]")
    if name == "localhost":
        return True
    try:
        return ipaddress.ip_address(name).is_loopback
    except ValueError:
        return False
