"""Says what each answer of a Git server over https means."""

import base64
import ssl
from functools import lru_cache
from urllib.parse import urljoin, urlsplit

from yarl import URL

from veil.base.outbound.trust import trusting
from veil.errors import AuthenticationFailed, CertificateUntrusted, ConfigInvalid, GitUnavailable, RepositoryNotFound, VeilError
from veil.features.gitops.fetch.address import Remote
from veil.features.gitops.fetch.redaction import redacted

REFS = "/info/refs?service=git-upload-pack"
UPLOAD_PACK = "/git-upload-pack"
REDIRECTS_MAX = 3

USER_AGENT = "git/veil"
"""GitHub and Bitbucket have no repository for programs whose name does not begin with ``git/``."""

_RENEW = "renew the password or token of the source"
_NONE_GIVEN = "check the URL; a private repository needs spec.credentials with a password or token"


@lru_cache(maxsize=64)
def trust(ca: str) -> ssl.SSLContext:
    """Returns one context for each authority, because connections are pooled by it, and making one takes 20 ms."""
    try:
        return trusting(cadata=ca or None)
    except (ssl.SSLError, ValueError) as error:
        raise ConfigInvalid("the certificates of the source cannot be read", hint="give them as PEM") from error


def address(remote: Remote) -> str:
    """Returns the repository's URL as it is sent: what is not ASCII is quoted."""
    return str(URL(remote.url)).rstrip("/")


def authorization(username: str, password: bytes) -> str:
    """Returns the value of the Authorization header."""
    return "Basic " + base64.b64encode(f"{username}:".encode() + password).decode()


def untrusted(remote: Remote, why: Exception) -> CertificateUntrusted:
    """Returns the error for a server whose certificate did not pass."""
    reason = getattr(why, "verify_message", "") or str(why)
    return CertificateUntrusted(
        f"the certificate of {remote.host} is not trusted: {reason}", hint="give the certificate of its authority as ca"
    )


def unreachable(remote: Remote, why: Exception) -> GitUnavailable:
    """Returns the error for a connection that failed or broke."""
    reason = redacted(str(why) or type(why).__name__, remote.credentials)
    return GitUnavailable(f"{remote.host} cannot be reached, or broke off: {reason}", hint="Veil tries again")


def followed(remote: Remote, url: str, status: int, location: str | None) -> str | None:
    """Returns where a redirect leads, if it is to the refs of a repository on the same server (one that was renamed)."""
    if status not in (301, 302, 303, 307, 308) or not location:
        return None
    target = urljoin(url, location)
    same = urlsplit(target)[:2] == urlsplit(address(remote))[:2]
    return target if same and target.endswith(REFS) else None


def refusal(remote: Remote, status: int, location: str | None, content_type: str) -> VeilError | None:
    """Returns why an answer is not one of Git's; None if it is."""
    host = remote.host
    login = remote.credentials.login()
    credentials_hint = _RENEW if login else _NONE_GIVEN
    if status in (401, 403, 407):
        problem = "does not accept the credentials" if login else "wants credentials"
        return AuthenticationFailed(f"{host} {problem} (HTTP {status})", hint=credentials_hint)
    if 300 <= status < 400:
        to = urlsplit(urljoin(remote.url, location or ""))
        return AuthenticationFailed(
            f"{host} redirects to {to.scheme}://{to.hostname}{to.path} instead of the repository (HTTP {status})",
            hint=f"{credentials_hint}; if the repository has moved, change its URL",
        )
    if status in (404, 410):
        return RepositoryNotFound(
            f"{host} has no repository {remote.path}, or does not show it {'to these' if login else 'without'} credentials",
            hint="check the URL and the rights of the credentials" if login else _NONE_GIVEN,
        )
    if status != 200:
        return GitUnavailable(f"{host} answers with HTTP {status}", hint="Veil tries again")
    if content_type.startswith("text/html"):
        return AuthenticationFailed(f"{host} answers with a web page, probably a login page", hint=credentials_hint)
    if not content_type.startswith("application/x-git-"):
        return RepositoryNotFound(f"{host} does not speak Git's protocol at {remote.path}", hint="check the URL")
    return None
