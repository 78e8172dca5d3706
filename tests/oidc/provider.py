"""A real OpenID provider, and a person who fills in its forms."""

import json
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import urljoin

import aiohttp
import pytest
from yarl import URL

from veil.api.access.tls import ApiCertificates, ensure_certificates
from veil.base.settings.groups import OidcSettings
from veil.base.types import SystemClock

PACKAGES = Path(__file__).parents[2] / ".setup" / "oidc" / "node_modules"
ADA = "oidc:ada@example.org"
TYPED = {"login": "ada", "username": "ada", "password": "lovelace"}
PAGES_MAX = 30


class RunningProvider:
    """``settings`` are those of a node that uses it."""

    def __init__(self, process: subprocess.Popen[str], authority: Path) -> None:
        self._process = process
        self.settings = OidcSettings(issuer=self.change(), client_id="veil", authorities=authority)

    def change(self, **state: object) -> str:
        """Changes the ``state`` of provider.mjs, and returns the issuer."""
        print(json.dumps(state), file=self._process.stdin, flush=True)
        issuer = self._process.stdout.readline().strip()
        assert issuer.startswith("https://127.0.0.1:")
        return issuer


@contextmanager
def running_provider(directory: Path) -> Iterator[RunningProvider]:
    if not PACKAGES.exists():
        pytest.skip("no oidc-provider: `make .setup/oidc`")
    files = ensure_certificates(directory, ["127.0.0.1"], SystemClock())
    command = ["node", Path(__file__).with_suffix(".mjs"), PACKAGES, files.certificate, files.key]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield RunningProvider(process, files.ca)


def trusting_session(files: ApiCertificates) -> aiohttp.ClientSession:
    connector = aiohttp.TCPConnector(ssl=ssl.create_default_context(cafile=files.ca))
    return aiohttp.ClientSession(connector=connector, raise_for_status=True)


async def answers(url: str, files: ApiCertificates) -> bool:
    try:
        async with trusting_session(files) as session, session.get(url):
            return True
    except aiohttp.ClientError:
        return False


class _Form(HTMLParser):
    def __init__(self, page: str) -> None:
        super().__init__()
        self.action: str | None = None
        self.fields: dict[str, str] = {}
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = dict(attrs)
        if tag == "form" and self.action is None:
            self.action = given.get("action") or ""
        if tag == "input" and (name := given.get("name")) and given.get("type") != "submit":
            self.fields[name] = TYPED.get(name) or given.get("value") or ""


async def agree(url: str, settings: OidcSettings) -> str:
    """Signs Ada in at the provider's page. Returns the address to which the provider sends her, or that of its last page."""
    trust, form, origin = ssl.create_default_context(cafile=settings.authorities), None, URL(settings.issuer).origin()
    jar = aiohttp.CookieJar(unsafe=True, quote_cookie=False)
    async with aiohttp.ClientSession(cookie_jar=jar, headers={"Accept": "text/html"}) as browser:
        for _ in range(PAGES_MAX):
            if URL(url).origin() != origin:
                return url
            async with browser.request("POST" if form else "GET", url, data=form, ssl=trust, allow_redirects=False) as answer:
                assert answer.status < 400, await answer.text()
                page = _Form(await answer.text())
            if "Location" not in answer.headers and page.action is None:
                return url
            url, form = urljoin(url, answer.headers.get("Location") or page.action), page.fields or None
    raise AssertionError(f"the provider keeps asking: {url}")
