"""Fetches one file from a web server or an OCI registry. Each connection, also after a redirect, is under the address rules."""

import ssl
import string
from typing import Annotated
from urllib.parse import quote, urljoin, urlsplit

import msgspec
from yarl import URL

from veil.base.outbound.hosts import Hosts
from veil.base.outbound.sessions import Requests
from veil.base.outbound.trust import trusting
from veil.base.types import Secret
from veil.errors import DigestMismatch, InvalidInput
from veil.features.gitops.fetch import https
from veil.features.gitops.fetch.fetched_files import Answer, FetchedFiles
from veil.features.gitops.render.ports import SourceLogin
from veil.host.runtime.images.credentials import Logins, RegistryLogin
from veil.host.runtime.images.oci import Descriptor, sha256
from veil.host.runtime.images.reference import ImageReference, parse_reference
from veil.host.runtime.images.registry import CONNECT_TIMEOUT_S, MAX_REDIRECTS, READ_TIMEOUT_S, RegistrySource
from veil.model.manifest.references import LOGIN_KEY

FILE_MAX_BYTES = 64 << 20

_CONDITIONS = {"ETag": "If-None-Match", "Last-Modified": "If-Modified-Since"}


class _Layer(msgspec.Struct, rename="camel"):
    media_type: str
    digest: Annotated[str, msgspec.Meta(pattern=r"^sha256:[0-9a-f]{64}\Z")]
    size: Annotated[int, msgspec.Meta(ge=0, le=FILE_MAX_BYTES)]


class _Artifact(msgspec.Struct):
    layers: list[_Layer]


def _same_server(url: str, other: str) -> bool:
    """True if a login for one address may go to the other."""
    first = URL(url)
    second = URL(other)
    return (first.scheme, first.host, first.port) == (second.scheme, second.host, second.port)


def _encoded(url: str) -> str:
    """Returns an address as it is sent. Its escapes stay as they are written, since a signature may cover them."""
    parts = urlsplit(url)
    path, query = (quote(part, safe=string.punctuation) for part in (parts.path, parts.query))
    return parts._replace(netloc=urlsplit(str(URL(url))).netloc, path=path, query=query, fragment="").geturl()


def _trust(ca: str, *, is_own: bool) -> ssl.SSLContext:
    """Returns the TLS context for a server. Another server with a repository's archives may also have a public authority."""
    if is_own or not ca:
        return https.trust(ca)
    context = trusting()
    context.load_verify_locations(cadata=ca)
    return context


async def web_file(url: str, login: SourceLogin, hosts: Hosts, *, login_for: str, last: Answer | None) -> Answer:
    """Returns a file, or ``last`` itself if the server has no newer one. Raises VeilError.

    The login goes only to the server of ``login_for``, and only over https.
    """
    address = _encoded(url)
    schemes = ("https",) if "password" in login else ("https", "http")
    async with Requests(hosts, connect_s=CONNECT_TIMEOUT_S, silence_s=READ_TIMEOUT_S) as requests:
        for _ in range(MAX_REDIRECTS + 1):
            if URL(address).scheme not in schemes or URL(address).user:
                raise InvalidInput("the address, and each redirect, must begin with https:// and have no login in it")
            is_own = _same_server(login_for, address)
            place = sha256(address.partition("?")[0].encode())  # a redirect may lead to another file than last time
            known = last.validators if last and last.validators.get("place") == place else {}
            headers = {condition: known[name] for name, condition in _CONDITIONS.items() if name in known}
            if is_own and "password" in login:
                headers["Authorization"] = https.authorization(login.get("username", ""), login["password"].encode())
            trust = _trust(login.get("ca.crt", ""), is_own=is_own)
            async with requests.request("GET", address, headers=headers, trust=trust) as answer:
                if answer.status == 200:
                    given = {name: answer.headers.get(name, "") for name in _CONDITIONS}
                    validators = {name: text for name, text in given.items() if text and text.isprintable()}
                    return Answer(await answer.read(max_bytes=FILE_MAX_BYTES), validators | {"place": place})
                if answer.status == 304 and last and known:
                    return last
                if answer.status not in (301, 302, 303, 307, 308):
                    raise InvalidInput(f"the server answers with HTTP {answer.status}", hint="check the address and the login")
                schemes = ("https", URL(address).scheme)
                address = urljoin(address, answer.headers.get("Location", ""))
    raise InvalidInput(f"over {MAX_REDIRECTS} redirects", hint="check the address")


async def oci_tags(name: str, login: SourceLogin, hosts: Hosts) -> list[str]:
    """Returns the tags of a registry's repository. Raises VeilError."""
    async with _registry(parse_reference(name), login, hosts) as registry:
        return await registry.tags()


async def oci_layer(
    name: str, media_type: str, login: SourceLogin, hosts: Hosts, *, last: Answer | None, files: FetchedFiles
) -> Answer:
    """Returns an artifact's first layer of that type, or of any. It pulls nothing if ``last`` is current. Raises VeilError."""
    reference = parse_reference(name)
    async with _registry(reference, login, hosts) as registry:
        if last and (reference.digest or await registry.listed_digest() == last.validators.get("manifest")):
            return last
        manifest, _ = await registry.root()
        layers = msgspec.json.decode(manifest, type=_Artifact).layers
        layer = next((layer for layer in layers if media_type in ("", layer.media_type)), None)
        if layer is None:
            raise InvalidInput(f"it has no layer {media_type}", hint="check the address")
        content = files.content(layer.digest)
        if content is None:
            content = b"".join([piece async for piece in registry.blob(Descriptor(layer.media_type, layer.digest, layer.size))])
    return Answer(verified(content, layer.digest), {"manifest": sha256(manifest)})


def _registry(reference: ImageReference, login: SourceLogin, hosts: Hosts) -> RegistrySource:
    if "ca.crt" in login:
        raise InvalidInput("certSecretRef is not supported for registries: add the authority to those of each home node")
    account = None
    if LOGIN_KEY in login:
        account = Logins((Secret(login[LOGIN_KEY].encode()),)).find(reference.registry, reference.repository)
    elif "password" in login:
        account = RegistryLogin(login.get("username", ""), Secret(login["password"].encode()), sealed=True)
    return RegistrySource(reference, account, hosts)


def verified(content: bytes, digest: str) -> bytes:
    """Returns the content if it has the digest, or none is known. Raises DigestMismatch."""
    if digest and sha256(content) not in (digest, f"sha256:{digest}"):
        raise DigestMismatch("the archive does not have the digest that the server lists", hint="ask its publisher")
    return content
