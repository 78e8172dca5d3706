"""Reads from a namespace's Secret where its backups go (S3, SFTP, a folder), and derives each claim's password.

All of it is a tenant's text. Each value is matched against what it may be, and restic gets an address that is put together
again from the parts, so no other backend, option or variable reaches it. No message repeats a value: it may be a password that
was written under the wrong key.
"""

import hmac
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv6Address

from veil.features.backups.restic.failures import BackupFailed, BackupReason

KEY_LEAST = 20
"""How many characters a namespace's key has at least. A node with one claim's password can try keys very fast."""

VALUE_MAX = 32768
"""How many characters a value may have: some certificates, or the known hosts of some servers."""

PLACE = "RESTIC_REPOSITORY"
PASSWORD = "RESTIC_PASSWORD"  # noqa: S105 - a name
SSH_KEY = "ssh-privatekey"
KNOWN_HOSTS = "known_hosts"
CA = "ca.crt"
S3_LOGIN = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
S3_OPTIONAL = ("AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION")
KEYS = (PLACE, PASSWORD, *S3_LOGIN, *S3_OPTIONAL, CA, SSH_KEY, KNOWN_HOSTS)

_HOST = r"(?P<host>[A-Za-z0-9][A-Za-z0-9.-]{0,252}|\[[0-9A-Fa-f:.]{2,45}\])"
_PORT = r"(?::(?P<port>[0-9]{1,5}))?"
_USER = r"(?P<user>[A-Za-z0-9_][A-Za-z0-9_.-]{0,63})@"
_PATH = r"[A-Za-z0-9_./+=-]{0,512}"
_S3 = re.compile(rf"s3:(?:(?P<scheme>https?)://)?{_HOST}{_PORT}/(?P<path>[a-z0-9][a-z0-9.-]{{2,62}}(?:/{_PATH})?)")
_SFTP = (re.compile(rf"sftp://{_USER}{_HOST}{_PORT}/(?P<path>{_PATH})"), re.compile(rf"sftp:{_USER}{_HOST}:(?P<path>{_PATH})"))
_FOLDER = re.compile(r"(?:local:)?(?P<path>/[^\x00-\x1f\x7f]{0,1024})")
_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")
_WORD = re.compile(r"[!-~]+")
_REGION = re.compile(r"[A-Za-z0-9_-]{1,64}")
_FORMS = "write s3:https://HOST/BUCKET/PATH, sftp:USER@HOST:/PATH, sftp://USER@HOST:PORT//PATH or /FOLDER"


@dataclass(frozen=True, slots=True, kw_only=True)
class S3Place:
    """A bucket, and a path in it. ``variables`` are the login and the region, by restic's names."""

    host: str
    port: int
    tls: bool
    path: str
    variables: tuple[tuple[str, str], ...] = field(repr=False)
    ca: str = field(default="", repr=False)

    def __str__(self) -> str:
        port = "" if self.port == (443 if self.tls else 80) else f":{self.port}"
        return f"s3:{'https' if self.tls else 'http'}://{_bracketed(self.host)}{port}/{self.path}"


@dataclass(frozen=True, slots=True, kw_only=True)
class SftpPlace:
    """A directory on an ssh server. A ``path`` without a leading slash begins at the user's home."""

    user: str
    host: str
    port: int
    path: str
    private_key: str = field(repr=False)
    known_hosts: str = field(repr=False)

    def __str__(self) -> str:
        return f"sftp://{self.user}@{_bracketed(self.host)}:{self.port}/{self.path}"


@dataclass(frozen=True, slots=True)
class FolderPlace:
    """A folder of the node, which its operator has to allow."""

    path: str

    def __str__(self) -> str:
        return self.path


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimRepository:
    """The restic repository of one claim, and what opens it."""

    place: S3Place | SftpPlace | FolderPlace
    namespace: str
    claim: str
    password: str = field(repr=False)

    @property
    def address(self) -> str:
        """Its address as restic accepts it. It holds no password, but comes from the Secret: viewers may not read it."""
        return f"{self.place}/{self.namespace}/{self.claim}"


def claim_password(key: str, namespace: str, claim: str) -> str:
    """Returns what ``printf %s NAMESPACE/CLAIM | openssl dgst -sha256 -hmac KEY`` prints."""
    return hmac.new(key.encode(), f"{namespace}/{claim}".encode(), "sha256").hexdigest()


def claim_secret(secret: Mapping[str, str], namespace: str, claim: str) -> dict[str, str]:
    """Returns the Secret for the claim's node: with the claim's password in place of the namespace's key. Raises BackupFailed."""
    key = parse_repository(secret, namespace, claim).password
    return {**secret, PASSWORD: claim_password(key, namespace, claim)}


def parse_repository(secret: Mapping[str, str], namespace: str, claim: str) -> ClaimRepository:
    """Returns the repository for what :func:`claim_secret` gave. Raises BackupFailed."""
    if not (_NAME.fullmatch(namespace) and _NAME.fullmatch(claim)):
        raise _invalid("the namespace or the claim has no valid name", "use lower-case letters, digits, `-` and `.`")
    for key, text in secret.items():
        if key not in KEYS:
            raise _invalid(f"the Secret's key {key[:64]!r} is not supported", f"remove it; the keys are {', '.join(KEYS)}")
        if len(text) > VALUE_MAX or not all(char.isprintable() or char in "\r\n\t" for char in text):
            raise _invalid(f"{key} is not text of at most {VALUE_MAX} characters", f"correct {key} in the Secret")
    values = {key: text.strip() for key, text in secret.items()}
    if len(values.get(PASSWORD, "")) < KEY_LEAST:
        raise _invalid(
            f"{PASSWORD} is missing, or shorter than {KEY_LEAST} characters",
            "set it to what `openssl rand -hex 32` prints, and keep that outside the cluster too",
        )
    return ClaimRepository(place=_place(values), namespace=namespace, claim=claim, password=values[PASSWORD])


def _place(values: Mapping[str, str]) -> S3Place | SftpPlace | FolderPlace:
    text = _required(values, PLACE, _FORMS)
    if match := _S3.fullmatch(text):
        return _s3(match, values)
    if match := _SFTP[0].fullmatch(text) or _SFTP[1].fullmatch(text):
        return _sftp(match, values)
    if match := _FOLDER.fullmatch(text):
        return FolderPlace(_path(match))
    raise _invalid(f"{PLACE} is no address of S3, SFTP or a folder", f"{_FORMS}; a remote path has letters, digits and _./+=-")


def _s3(match: re.Match[str], values: Mapping[str, str]) -> S3Place:
    for key in S3_LOGIN:  # without them restic would ask the machine's cloud for the node's own
        _required(values, key, "add the login of the bucket to the Secret")
    variables = tuple((key, values[key]) for key in (*S3_LOGIN, *S3_OPTIONAL) if values.get(key))
    for key, text in variables:
        if not (_REGION if key == "AWS_DEFAULT_REGION" else _WORD).fullmatch(text):
            raise _invalid(f"{key} has a space or another character that it cannot have", f"correct {key} in the Secret")
    if (ca := values.get(CA, "")) and "-----BEGIN CERTIFICATE-----" not in ca:
        raise _invalid(f"{CA} holds no certificate", "give it in PEM form")
    tls = match["scheme"] != "http"
    return S3Place(
        host=_host(match), port=_port(match, 443 if tls else 80), tls=tls, path=_path(match), variables=variables, ca=ca
    )


def _sftp(match: re.Match[str], values: Mapping[str, str]) -> SftpPlace:
    host = _host(match)
    port = _port(match, 22)
    key = _required(values, SSH_KEY, "add a private key without a passphrase to the Secret")
    if not re.match(r"-----BEGIN [A-Z ]*PRIVATE KEY-----", key):
        raise _invalid(f"{SSH_KEY} is no private key", "give the file that ssh-keygen wrote, not the one that ends in .pub")
    known_hosts = _required(values, KNOWN_HOSTS, f"add what `ssh-keyscan -p {port} {host}` prints to the Secret")
    return SftpPlace(user=match["user"], host=host, port=port, path=_path(match), private_key=key, known_hosts=known_hosts)


def _host(match: re.Match[str]) -> str:
    host = match["host"].lower()
    try:
        return str(IPv6Address(host[1:-1])) if host.startswith("[") else host
    except ValueError:
        raise _invalid(f"{PLACE} has no IPv6 address between its brackets", _FORMS) from None


def _port(match: re.Match[str], default: int) -> int:
    port = int(match.groupdict().get("port") or default)
    if not 0 < port < 1 << 16:
        raise _invalid(f"{PLACE} has a port outside 1 to 65535", _FORMS)
    return port


def _path(match: re.Match[str]) -> str:
    parts = [part for part in match["path"].split("/") if part not in ("", ".")]
    if ".." in parts:
        raise _invalid(f"{PLACE} has `..` in its path", "write the path without it")
    return ("/" if match["path"].startswith("/") else "") + "/".join(parts) or "."


def _bracketed(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def _required(values: Mapping[str, str], key: str, hint: str) -> str:
    if not values.get(key):
        raise _invalid(f"the Secret has no {key}", hint)
    return values[key]


def _invalid(message: str, hint: str) -> BackupFailed:
    return BackupFailed(BackupReason.SECRET_INVALID, message, hint=hint)
