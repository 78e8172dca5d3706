"""Pulls from an OCI registry, with or without a login: plain http only to loopback and mirrors. The store checks the content.

Redirects (registries send blobs from elsewhere) are followed by hand: never from https to http, and never with the token. They
lead, as the address for tokens does, only where the caller's images may come from (:mod:`veil.host.runtime.images.registries`).
Source: the OCI distribution specification 1.0; Docker's token authentication.
"""

import asyncio
import re
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager, suppress
from email.utils import parsedate_to_datetime
from functools import partial
from typing import TypeVar
from urllib.parse import quote, urljoin, urlsplit

import msgspec
from tenacity import AsyncRetrying, RetryCallState, retry_if_exception_type, stop_after_attempt, wait_random_exponential
from yarl import URL

from veil.base.outbound.answers import ServerAnswer
from veil.base.outbound.hosts import Hosts
from veil.base.outbound.sessions import Requests
from veil.errors import DigestMismatch, Forbidden, ImageUnavailable, LimitExceeded, RequestFailed, WireInvalid
from veil.host.runtime.images.credentials import RegistryLogin, credential_helper_hint, usable
from veil.host.runtime.images.known_manifests import KnownManifests
from veil.host.runtime.images.oci import INDEX_TYPES, MANIFEST_TYPES, MAX_MANIFEST_BYTES, Descriptor, sha256
from veil.host.runtime.images.reference import ImageReference, check_registry, is_loopback

ATTEMPTS = 3
BACKOFF_MAX_S = 5.0
BLOB_PAUSE_S = 1.0
"""The pause before the next attempt at a blob is this, times the number of attempts in a row that brought no bytes."""

CONNECT_TIMEOUT_S = 10.0
READ_TIMEOUT_S = 30.0
MAX_REDIRECTS = 5
TAGS_PER_PAGE = 1000
TAG_PAGES_MAX = 100
PAUSE_MAX_S = 20.0
"""A registry that asks for a longer pause than this before the next request is left alone for now."""

ANSWER_MAX_BYTES = 64 << 10
"""The largest answer with a token or an error. A token has to fit into a header, and has some 5 KB at most."""

ERROR_TEXT_MAX_CHARS = 200
_MAYBE_LOGIN = (401, 403, 404)
"""A missing or wrong login can cause these statuses. Some registries answer 404 for an image that the caller may not see."""

_NO_TAG = (403, 404)
"""What registries answer for a tag that they lack: Artifactory may say 403."""

_NO_REFERRERS = (*_NO_TAG, 400, 405, 406)
"""What registries answer that do not know the referrers API; the specification says 404."""

_NO_HEAD = (400, 401, 403, 404, 405, 501)
"""After these answers to a HEAD, a GET finds out more: the registry may not know HEAD, and has no body for its reason."""

_NO_LAST = (400, 404, 405)
"""What registries answer that accept no tag as the start of a page."""

_ACCEPT = {"Accept": ", ".join((*MANIFEST_TYPES, *INDEX_TYPES))}
_DIGEST_HEADER = "Docker-Content-Digest"
_SCHEME = re.compile(r"(?:^|,)\s*(\w+)\s+(?=\w+=)")
_FIELD = re.compile(r'\b(\w+)=(?:"([^"]*)"|([^\s",]+))')
_NEXT_LINK = re.compile(r'<([^<>]*)>[^<]*;\s*rel\s*=\s*"?next\b', re.IGNORECASE)

T = TypeVar("T")


class _TryAgain(Exception):
    """The registry failed in a way that may pass. ``after_s`` is the pause that it asks for."""

    def __init__(self, message: str, after_s: float = 0.0) -> None:
        super().__init__(message)
        self.after_s = after_s


class _Token(msgspec.Struct):
    token: str | None = None
    access_token: str | None = None


class _Tags(msgspec.Struct):
    tags: list[str] | None = None


class _Error(msgspec.Struct):
    code: str | int | None = None
    message: str | None = None


class _Errors(msgspec.Struct):
    errors: list[_Error]


class RegistrySource:
    """Reads one image from its registry. Every request, also after a redirect, must go to ``hosts``. Use as ``async with``.

    With the URL of a ``mirror``, it asks the mirror instead of the registry, and ``login`` is the mirror's.
    """

    def __init__(
        self,
        reference: ImageReference,
        login: RegistryLogin | None,
        hosts: Hosts,
        known: KnownManifests | None = None,
        *,
        mirror: str = "",
    ) -> None:
        self._reference = reference
        url = urlsplit(mirror)
        self._endpoint = f"{url.scheme}://{url.netloc}" if mirror else reference.endpoint
        self._repository = f"{url.path}/{reference.repository}".lstrip("/")
        self._query = f"?ns={quote(reference.registry)}" if mirror else ""
        """Tells a mirror of several registries which one is meant, as containerd does."""
        self._known = known or KnownManifests()
        self._login = usable(login)
        self._login_hint = credential_helper_hint(login)
        self._authorization = ""
        self._requests = Requests(hosts, connect_s=CONNECT_TIMEOUT_S, silence_s=READ_TIMEOUT_S)

    async def __aenter__(self) -> RegistrySource:
        check_registry(self._reference)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._requests.close()

    async def root(self) -> tuple[bytes, str]:
        raw, media_type = await self._manifest(self._reference.digest_or_tag)
        if self._reference.digest and sha256(raw) != self._reference.digest:
            raise DigestMismatch(f"image {self._reference}: the registry sent {sha256(raw)}", hint="do not use this registry")
        return raw, media_type

    async def document(self, descriptor: Descriptor) -> bytes:
        return (await self._manifest(descriptor.digest))[0]

    async def optional(self, name: str) -> bytes | None:
        """Returns the manifest with this tag or digest; None if the registry has none. Not yet verified."""
        return (await self._manifest(name, absent=(404,)))[0] or None

    async def attached(self, tag: str) -> bytes | None:
        """Returns the manifest under a tag that most images lack; None also if the registry refuses it. Not yet verified."""
        return (await self._manifest(tag, absent=_NO_TAG))[0] or None

    async def referrers(self, digest: str) -> bytes | None:
        """Returns the index of what refers to a manifest; None if the registry gives no such lists. Not yet verified."""
        return (await self._manifest(digest, kind="referrers", absent=_NO_REFERRERS))[0] or None

    async def listed_digest(self) -> str:
        """Returns the digest that the registry reports for the reference; empty if it reports none. This counts as no pull."""
        return await self._retried(partial(self._digest_at, f"/v2/{self._repository}/manifests/{self._reference.digest_or_tag}"))

    async def tags(self) -> list[str]:
        """Returns the repository's tags, from all pages.

        A page names the next in its Link header. Only a full page may lack one and still have a successor. Amazon's ECR
        refuses a tag as ``last``, so a refusal of that request ends the list.
        """
        tags: dict[str, None] = {}
        first = f"/v2/{self._repository}/tags/list?n={TAGS_PER_PAGE}"
        path = first
        refusals: Sequence[int] = ()
        for _ in range(TAG_PAGES_MAX):
            page, link = await self._retried(partial(self._page_of_tags, path, refusals))
            has_news = not tags.keys() >= set(page)
            tags |= dict.fromkeys(page)
            if link:
                path = self._linked(path, link)
                refusals = ()
            elif has_news and len(page) >= TAGS_PER_PAGE:
                path = f"{first}&last={quote(page[-1], safe='')}"
                refusals = _NO_LAST
            else:
                return list(tags)
        raise self._unavailable(f"over {TAG_PAGES_MAX} pages of tags")

    async def _page_of_tags(self, path: str, refusals: Sequence[int]) -> tuple[list[str], str]:
        """Returns the tags of one page, and its link to the next if it has one."""
        async with self._ask("GET", path, {}, refusals) as response:
            if response.status in refusals:
                return [], ""
            try:
                page = await response.decode(_Tags, max_bytes=MAX_MANIFEST_BYTES)
            except WireInvalid as error:
                raise self._unavailable("its list of tags is malformed") from error
        link = _NEXT_LINK.search(", ".join(response.headers.getall("Link", [])))
        return page.tags or [], link[1] if link else ""

    def _linked(self, path: str, link: str) -> str:
        """Returns the path and query to which a link on the page at ``path`` leads."""
        with suppress(ValueError):
            here = URL(self._endpoint + path, encoded=True)
            target = here.join(URL(link, encoded=True))
            if (target.scheme, target.host, target.port) == (here.scheme, here.host, here.port):
                return target.raw_path_qs
        raise self._unavailable("its list of tags continues on another server")

    async def blob(self, descriptor: Descriptor) -> AsyncIterator[bytes]:
        """Yields a blob in pieces; a transfer that breaks off goes on where it was, as long as it gets any further."""
        done_bytes = 0
        fruitless_attempts = 0
        while True:
            before_bytes = done_bytes
            try:
                async with aclosing(self._blob_from(descriptor, done_bytes)) as rest:
                    async for chunk in rest:
                        done_bytes += len(chunk)
                        yield chunk
                return
            except (RequestFailed, TimeoutError, _TryAgain) as error:
                fruitless_attempts = fruitless_attempts + 1 if done_bytes == before_bytes else 0
                if fruitless_attempts == ATTEMPTS:
                    raise self._unavailable(f"blob {descriptor.digest}: {str(error) or type(error).__name__}") from error
                await asyncio.sleep(
                    max(error.after_s if isinstance(error, _TryAgain) else 0.0, BLOB_PAUSE_S * fruitless_attempts)
                )
            except LimitExceeded as error:
                raise DigestMismatch(
                    f"blob {descriptor.digest} is longer than its {descriptor.size_bytes} bytes", hint="do not use this registry"
                ) from error
            except Forbidden as error:
                raise self._forbidden(error) from error

    async def _blob_from(self, descriptor: Descriptor, offset: int) -> AsyncGenerator[bytes]:
        """Yields a blob from ``offset`` on. If the registry ignores the range and sends all of it, the beginning is skipped."""
        headers = {"Range": f"bytes={offset}-"} if offset else {}
        async with self._ask("GET", f"/v2/{self._repository}/blobs/{descriptor.digest}", headers) as response:
            skip_bytes = offset if response.status == 200 else 0
            async for chunk in response.chunks(max_bytes=descriptor.size_bytes - offset + skip_bytes):
                if len(chunk) > skip_bytes:
                    yield chunk[skip_bytes:]
                skip_bytes = max(0, skip_bytes - len(chunk))

    async def _manifest(self, wanted: str, *, kind: str = "manifests", absent: Sequence[int] = ()) -> tuple[bytes, str]:
        """Returns a manifest, or another document of this ``kind``, with its media type; empty if the status is in ``absent``."""
        path = f"/v2/{self._repository}/{kind}/{wanted}"

        async def read() -> tuple[bytes, str]:
            return await self._cached_if_current(path) or await self._fetch_manifest(path, absent)

        return await self._retried(read)

    async def _retried(self, read: Callable[[], Awaitable[T]]) -> T:
        """Returns what ``read`` gets in one of a few attempts. Raises ImageUnavailable."""
        try:
            async for attempt in AsyncRetrying(
                stop=stop_after_attempt(ATTEMPTS),
                wait=_pause_s,
                retry=retry_if_exception_type((RequestFailed, TimeoutError, _TryAgain)),
                reraise=True,
            ):
                with attempt:
                    return await read()
        except LimitExceeded as error:
            raise ImageUnavailable(f"a manifest of over {MAX_MANIFEST_BYTES} bytes", hint="this image cannot be used") from error
        except (RequestFailed, TimeoutError, _TryAgain) as error:
            raise self._unavailable(str(error) or type(error).__name__) from error
        except Forbidden as error:
            raise self._forbidden(error) from error
        raise AssertionError("AsyncRetrying ends by return or raise")

    async def _cached_if_current(self, path: str) -> tuple[bytes, str] | None:
        """Returns the manifest that came from ``path`` before, if the registry says that it would send the same."""
        if (known := self._known.get(self._endpoint + path)) is None:
            return None
        return known if await self._digest_at(path) == sha256(known[0]) else None

    async def _digest_at(self, path: str) -> str:
        async with self._ask("HEAD", path, _ACCEPT, _NO_HEAD) as response:
            return response.headers.get(_DIGEST_HEADER, "") if response.status == 200 else ""

    async def _fetch_manifest(self, path: str, absent: Sequence[int]) -> tuple[bytes, str]:
        async with self._ask("GET", path, _ACCEPT, absent) as response:
            if response.status in absent:
                return b"", ""
            raw = await response.read(max_bytes=MAX_MANIFEST_BYTES)
        media_type = response.headers.get("Content-Type", "").split(";")[0]
        if response.headers.get(_DIGEST_HEADER) == sha256(raw):
            self._known.put(self._endpoint + path, raw, media_type)
        return raw, media_type

    @asynccontextmanager
    async def _ask(
        self, method: str, path: str, headers: Mapping[str, str], also_accepted: Sequence[int] = ()
    ) -> AsyncIterator[ServerAnswer]:
        """Sends a request, logs in if the registry demands it, and follows redirects.

        It yields a response with the status 200, 206 for a range, or one in ``also_accepted``.
        """
        url = self._endpoint + path + self._query
        renewed = False
        for _ in range(MAX_REDIRECTS + 2):
            async with self._request(method, url, headers) as response:
                if response.status == 401 and not renewed and self._is_registry(url):
                    renewed = True  # a token may have ended since the last request
                    await self._authenticate(response.headers.getall("WWW-Authenticate", []))
                elif response.status in (301, 302, 303, 307, 308):
                    url = self._redirected(url, response.headers.get("Location", ""))
                elif response.status in (200, *also_accepted) or (response.status == 206 and "Range" in headers):
                    yield response
                    return
                else:
                    message = _describe_status(response.status, urlsplit(url).netloc) + await _read_error_text(response)
                    message += self._login_hint if response.status in _MAYBE_LOGIN else ""
                    after_s = _retry_after_s(response.headers.get("Retry-After", ""))
                    if (response.status != 429 and response.status < 500) or after_s > PAUSE_MAX_S:
                        raise self._unavailable(message + (f", and asks for {after_s:.0f} s without requests" if after_s else ""))
                    raise _TryAgain(message, after_s)
        raise self._unavailable(f"over {MAX_REDIRECTS} redirects")

    def _request(self, method: str, url: str, headers: Mapping[str, str]) -> AbstractAsyncContextManager[ServerAnswer]:
        token = {"Authorization": self._authorization} if self._authorization and self._is_registry(url) else {}
        return self._requests.request(method, url, headers={**headers, **token})

    def _is_registry(self, url: str) -> bool:
        """False for a server that the registry redirects to. That gets no token, and cannot ask for the login."""
        return urlsplit(url).netloc == urlsplit(self._endpoint).netloc

    def _redirected(self, url: str, location: str) -> str:
        try:
            parts = urlsplit(target := urljoin(url, location))
        except ValueError as error:
            raise self._unavailable("redirected to what is not a URL") from error
        is_near = is_loopback(parts.netloc) or self._is_registry(target)
        if parts.scheme != "https" and not (parts.scheme == "http" and url.startswith("http:") and is_near):
            raise self._unavailable(f"redirected to {parts.scheme}://{parts.netloc}, which is not safe")
        return target

    async def _authenticate(self, challenges: Sequence[str]) -> None:
        """Logs in as the registry demands: with a bearer token, which may be anonymous, or with the user name and password."""
        offered = _challenges(challenges)
        fields = offered.get("bearer", {})
        realm = fields.pop("realm", "")
        if not realm and "basic" in offered and self._login is not None and self._login.password.reveal():
            self._authorization = self._login.basic
            return
        if not realm:
            problem = "it requires a login" if self._login is None else "it does not accept this kind of login"
            raise self._unavailable(problem + self._login_hint)
        fields.setdefault("scope", f"repository:{self._repository}:pull")
        token = await self._token(self._redirected(self._endpoint, realm), fields)
        self._authorization = f"Bearer {token}"

    async def _token(self, realm: str, fields: dict[str, str]) -> str:
        """Fetches a bearer token: by OAuth 2's refresh if the login has an identity token, else by Docker's token protocol."""
        login = self._login
        if login is not None and (refresh := login.identity_token.reveal().decode()):
            form = {**fields, "grant_type": "refresh_token", "refresh_token": refresh, "client_id": "veil"}
            request = self._requests.request("POST", realm, data=form)
        else:
            headers = {"Authorization": login.basic} if login is not None else {}
            request = self._requests.request("GET", realm, params=fields, headers=headers)
        async with request as response:
            if response.status != 200:
                whose = "anonymous" if login is None else f"of {login.words}"
                raise self._unavailable(f"no token {whose}: status {response.status}{self._login_hint}")
            try:
                answer = await response.decode(_Token, max_bytes=ANSWER_MAX_BYTES)
            except (LimitExceeded, WireInvalid) as error:
                raise self._unavailable(f"no token, but {error.message}") from error
        token = answer.token or answer.access_token
        if not token or not token.isprintable():
            raise self._unavailable("no token in the answer to the login")
        return token

    def _forbidden(self, error: Forbidden) -> ImageUnavailable:
        return ImageUnavailable(f"image {self._reference}: {error.message}", hint=error.hint)

    def _unavailable(self, why: str) -> ImageUnavailable:
        return ImageUnavailable(
            f"image {self._reference}: {why}",
            hint="check its name, the connection to the registry, and the login: imagePullSecrets, or VEIL_REGISTRY_CREDENTIALS",
        )


def _challenges(headers: Sequence[str]) -> dict[str, dict[str, str]]:
    """Returns the fields of each offered login scheme. One header may offer several (RFC 9110, 11.6.1)."""
    schemes = {}
    for header in headers:
        _, *parts = _SCHEME.split(header)
        for kind, fields in zip(parts[::2], parts[1::2], strict=True):
            schemes[kind.lower()] = {name: quoted or plain for name, quoted, plain in _FIELD.findall(fields)}
    return schemes


def _pause_s(state: RetryCallState) -> float:
    """Returns the pause before the next attempt: as the registry asked, or a growing one."""
    error = state.outcome.exception() if state.outcome is not None else None
    asked_s = error.after_s if isinstance(error, _TryAgain) else 0.0
    return max(asked_s, wait_random_exponential(multiplier=0.2, max=BACKOFF_MAX_S)(state))


def _retry_after_s(text: str) -> float:
    """Returns the seconds of a Retry-After, which may be a date, too."""
    if text.strip().isdecimal():
        return float(text)
    try:
        return max(0.0, parsedate_to_datetime(text).timestamp() - time.time())
    except ValueError:
        return 0.0


async def _read_error_text(response: ServerAnswer) -> str:
    """Returns the registry's own error message after a colon; empty unless the body has the form of the specification."""
    try:
        (first, *_) = (await response.decode(_Errors, max_bytes=ANSWER_MAX_BYTES)).errors
    except ValueError, LimitExceeded, WireInvalid, RequestFailed, TimeoutError:
        return ""
    text = " ".join(str(first.message or first.code or "").split())
    return f": {text[:ERROR_TEXT_MAX_CHARS]}" if text else ""


def _describe_status(status: int, host: str) -> str:
    meanings = {401: "requires a login", 403: "refuses", 404: "does not have it", 429: "limits the rate of requests"}
    return f"{host} {meanings.get(status, 'fails' if status >= 500 else 'returns no image')} (status {status})"
