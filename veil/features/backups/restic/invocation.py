"""Says how restic is called for a repository: its options, its variables, and the files that hold the secrets.

Paths are those inside the jail. No secret is in an argument, and restic gets no variable of the node's.
"""

from dataclasses import dataclass, field

from veil.base.settings.groups import BackupSettings
from veil.features.backups.restic.relay import INSIDE
from veil.features.backups.restic.repositories import ClaimRepository, S3Place, SftpPlace

RESTIC = "/veil/restic"
SSH = "/veil/ssh"
AUTHORITIES = "/veil/authorities"
DATA = "/data"
REPOSITORY = "/repository"
TARGET = "/restored"
CACHE = "/cache"

SSH_LOG = "/log/ssh"
"""Where ssh says why it failed. restic passes on its standard error, but may end before it has."""

THREADS = 2
"""How many processors restic uses at most."""

_PASSWORD = "/veil/password"  # noqa: S105 - a path
_KEY = "/veil/key"
_KNOWN_HOSTS = "/veil/known_hosts"
_CA = "/veil/ca.crt"


@dataclass(frozen=True, slots=True)
class ResticInvocation:
    """What all commands for one repository have in common."""

    options: tuple[str, ...]
    environment: dict[str, str] = field(repr=False)
    files: dict[str, str] = field(repr=False)


def invocation(repository: ClaimRepository, settings: BackupSettings) -> ResticInvocation:
    """Returns how restic reaches ``repository`` within the node's limits."""
    place = repository.place
    rate = str(settings.mib_per_s * 1024)
    options = ["--limit-upload", rate, "--limit-download", rate] if settings.mib_per_s else []
    files = {_PASSWORD: repository.password, "/etc/hosts": "127.0.0.1 localhost\n"}
    environment = {
        "RESTIC_REPOSITORY": REPOSITORY,
        "RESTIC_PASSWORD_FILE": _PASSWORD,
        "RESTIC_PROGRESS_FPS": "1",
        "GOMAXPROCS": str(THREADS),
        "GOMEMLIMIT": f"{settings.memory_mib // 2}MiB",
        "HOME": "/veil",
        "TZ": "UTC",
    }
    if isinstance(place, S3Place):
        proxy = "http://{}:{}".format(*INSIDE)
        environment |= dict(place.variables)
        environment |= {"RESTIC_REPOSITORY": repository.address, "HTTP_PROXY": proxy, "HTTPS_PROXY": proxy}
        environment["SSL_CERT_FILE"] = _CA if place.ca else AUTHORITIES
        files[_CA] = place.ca + "\n"
    elif isinstance(place, SftpPlace):
        environment["RESTIC_REPOSITORY"] = f"sftp:server:{place.path}/{repository.namespace}/{repository.claim}"
        options += ["--option", f"sftp.command={_ssh_command(place)}"]
        files |= {_KEY: place.private_key.replace("\r\n", "\n") + "\n", _KNOWN_HOSTS: place.known_hosts + "\n"}
    return ResticInvocation(tuple(options), environment, files)


def _ssh_command(place: SftpPlace) -> str:
    options = {
        "BatchMode": "yes",
        "IdentitiesOnly": "yes",
        "IdentityAgent": "none",
        "IdentityFile": _KEY,
        "PreferredAuthentications": "publickey",
        "StrictHostKeyChecking": "yes",
        "HostKeyAlias": place.host if place.port == 22 else f"[{place.host}]:{place.port}",
        "UserKnownHostsFile": _KNOWN_HOSTS,
        "GlobalKnownHostsFile": "none",
        "UpdateHostKeys": "no",
        "CheckHostIP": "no",
        "ServerAliveInterval": "60",
        "LogLevel": "ERROR",
        "User": place.user,
        "Port": str(INSIDE[1]),
    }
    return " ".join(
        [SSH, "-F", "none", "-E", SSH_LOG, *(f"-o{name}={value}" for name, value in options.items()), "-s", INSIDE[0], "sftp"]
    )
