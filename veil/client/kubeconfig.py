"""The one configuration file of the command line: a kubeconfig, so that kubectl and GitOps tools read the same file.

``VEIL_KUBECONFIG`` names it, ``~/.veil/config`` is the default. Only what Veil's API uses is read: server, CA, bearer token
or ``exec``, namespace. A server ``unix:///path`` means a unix socket (kubectl does not know that form).
"""

import base64
import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import yaml

from veil.base import presence
from veil.base.types import Secret, SystemClock
from veil.errors import ConfigInvalid

if TYPE_CHECKING:
    from veil.client.credential_plugins import CredentialPlugin

VARIABLE = "VEIL_KUBECONFIG"
DEFAULT_PATH = Path("~/.veil/config")
FILE_MAX_BYTES = 1024 * 1024

_ANOTHER_USER = ("as", "as-groups", "as-uid", "as-user-extra")
_HINT = "start a cluster with `veil dev up`, or set VEIL_KUBECONFIG to a node's api/kubeconfig (in its directory)"


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeConfig:
    """How one API is reached. ``ca_pem`` is empty when the system's certificates are meant to be used."""

    server: str
    ca_pem: str = ""
    token: Secret | None = None
    namespace: str = "default"
    context: str = ""
    token_file: Path | None = None
    """A file that has the token, and is read for every request: Kubernetes replaces a pod's token every hour."""
    plugin: "CredentialPlugin | None" = None
    """The program that gives tokens."""

    @property
    def authorization(self) -> dict[str, str]:
        """The header that says who asks; none without a token. Raises OSError for its file, ConfigInvalid for its program."""
        if self.plugin is not None:
            return {"Authorization": f"Bearer {self.plugin.token()}"}
        if self.token_file is not None:
            return {"Authorization": f"Bearer {self.token_file.read_text().strip()}"}
        return {"Authorization": f"Bearer {self.token.reveal().decode()}"} if self.token else {}

    @property
    def socket(self) -> Path | None:
        """The unix socket of a ``unix://`` server."""
        return Path(self.server.removeprefix("unix://")) if self.server.startswith("unix://") else None


def config_path(environment: Mapping[str, str] | None = None) -> Path:
    """The file that counts: ``VEIL_KUBECONFIG``, or the default, or without that file the one of the node in ``VEIL_DIR``.

    ``KUBECONFIG`` never counts: it may name a real Kubernetes, in which `veil delete` would work too.
    """
    environment = os.environ if environment is None else environment
    if not environment.get(VARIABLE) and environment.get("VEIL_DIR") and not os.path.lexists(DEFAULT_PATH.expanduser()):
        return Path(environment["VEIL_DIR"]).expanduser() / "api" / "kubeconfig"
    return Path(environment.get(VARIABLE) or DEFAULT_PATH).expanduser()


def load(path: Path | None = None, context: str = "") -> KubeConfig:
    """The configuration of ``context`` (empty: the file's current one). Raises ConfigInvalid."""
    path = path or config_path()
    document = _read(path)
    context = context or str(document.get("current-context") or "")
    chosen = _entry(path, document, "contexts", "context", context)
    cluster = _entry(path, document, "clusters", "cluster", str(chosen.get("cluster", "")))
    user = _entry(path, document, "users", "user", str(chosen["user"])) if chosen.get("user") else {}
    server = str(cluster.get("server", ""))
    if not server.startswith(("https://", "unix://")):
        raise ConfigInvalid(f"{path}: the server {server!r} is not https:// or unix://", hint=_HINT)
    if other := [key for key in _ANOTHER_USER if user.get(key)]:
        raise ConfigInvalid(
            f"{path}: the user {chosen['user']!r} has {other[0]}, and `veil` does not act as another user or group",
            hint="remove it to act with the token's own rights",
        )
    token = user.get("token")
    return KubeConfig(
        server=server.rstrip("/"),
        ca_pem=_ca(path, cluster),
        token=Secret(str(token).encode()) if token else None,
        namespace=str(chosen.get("namespace") or "default"),
        context=context,
        plugin=_plugin(user["exec"], path, cluster) if user.get("exec") and not token else None,
    )


def of_server(path: Path, server: str, preferred: str) -> KubeConfig | None:
    """Returns a context for ``server``, the ``preferred`` one if it is there. Raises ConfigInvalid for a damaged file."""
    names = [str(entry.get("name")) for entry in _entries(_read_or_new(path), "contexts")]
    for name in sorted(names, key=lambda name: name != preferred):
        with suppress(ConfigInvalid):  # a context for another tool
            if (config := load(path, name)).server == server:
                return config
    return None


def add(path: Path, name: str, config: KubeConfig) -> None:
    """Makes ``config`` the current context of a file, and keeps its other entries. Raises ConfigInvalid."""
    from veil.base.durable import locked, replace_file

    new = _parsed(dump({name: config}, name))
    try:
        with locked(path.with_name(f".{path.name}.lock")):
            old = _read_or_new(path)
            for section in ("clusters", "users", "contexts"):
                new[section][:0] = [entry for entry in _entries(old, section) if entry.get("name") != name]
            replace_file(path, yaml.safe_dump(old | new, sort_keys=False).encode())
    except OSError as error:
        raise ConfigInvalid(f"{path} cannot be written: {error.strerror}", hint=f"name another file in {VARIABLE}") from error


def follow(path: Path, earlier: KubeConfig, config: KubeConfig) -> None:
    """Gives a node's entries in a file its present server, CA and token, and keeps all else. Raises ConfigInvalid, OSError.

    The entries are known by the CA and the token of ``earlier``, which no other node has.
    """
    from veil.base.durable import replace_file

    document = _read_or_new(path)
    before = yaml.safe_dump(document, sort_keys=False)
    for kind, mark, fields in (("cluster", "certificate-authority-data", _cluster), ("user", "token", _user)):
        marks = [fields(earlier).get(mark), fields(config).get(mark)]
        for entry in _entries(document, f"{kind}s"):
            if isinstance(entry.get(kind), dict) and entry[kind].get(mark, "") in marks:
                entry[kind].update(fields(config))
    if (after := yaml.safe_dump(document, sort_keys=False)) != before:
        replace_file(path, after.encode())


def dump(configs: Mapping[str, KubeConfig], current: str) -> str:
    """The text of a kubeconfig with one context for each entry. It contains the tokens: keep the file private."""
    document: dict[str, Any] = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": current,
        "clusters": [{"name": name, "cluster": _cluster(config)} for name, config in configs.items()],
        "users": [{"name": name, "user": _user(config)} for name, config in configs.items()],
        "contexts": [
            {"name": name, "context": {"cluster": name, "user": name, "namespace": config.namespace}}
            for name, config in configs.items()
        ],
    }
    return yaml.safe_dump(document, sort_keys=False)


def write(path: Path, configs: Mapping[str, KubeConfig], current: str) -> None:
    """Write :func:`dump` to ``path``, readable by its owner only, in one step."""
    from veil.base.durable import replacing  # most commands only read

    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    with replacing(path, draft=path.with_name(f".{path.name}.{os.getpid()}")) as file:
        file.write(dump(configs, current).encode())


def _cluster(config: KubeConfig) -> dict[str, Any]:
    ca = {"certificate-authority-data": base64.b64encode(config.ca_pem.encode()).decode()} if config.ca_pem else {}
    return {"server": config.server} | ca


def _user(config: KubeConfig) -> dict[str, Any]:
    if config.plugin is not None:
        return {"exec": config.plugin.entry()}
    return {"token": config.token.reveal().decode()} if config.token else {}


def _plugin(entry: object, path: Path, cluster: dict[str, Any]) -> "CredentialPlugin":
    from veil.client.credential_plugins import CredentialPlugin  # few kubeconfigs have one

    return CredentialPlugin(entry, path, cluster, SystemClock())


def _read_or_new(path: Path) -> dict[str, Any]:
    return _read(path) if os.path.exists(path) and path.stat().st_size else {}


def _entries(document: dict[str, Any], section: str) -> list[dict[str, Any]]:
    entries = document.get(section)
    return [entry for entry in entries if isinstance(entry, dict)] if isinstance(entries, list) else []


def _read(path: Path) -> dict[str, Any]:
    try:
        if path.stat().st_size > FILE_MAX_BYTES:
            raise ConfigInvalid(f"{path}: larger than FILE_MAX_BYTES={FILE_MAX_BYTES}", hint=_HINT)
        document = _parsed(path.read_text())
    except FileNotFoundError as error:
        raise ConfigInvalid(f"{path}: there is no such file, so no cluster is known", hint=_hint_without(path)) from error
    except (OSError, UnicodeDecodeError, yaml.YAMLError) as error:
        raise ConfigInvalid(f"{path}: not a kubeconfig: {error}", hint=_HINT) from error
    if not isinstance(document, dict):
        raise ConfigInvalid(f"{path}: not a kubeconfig", hint=_HINT)
    return document


def _hint_without(path: Path) -> str:
    directory = path.parent.parent
    if path.match("api/kubeconfig") and presence.exists(directory / "peer.key"):
        return f"this node has not run yet. Start it: `veil node run --dir {directory}`"
    if os.environ.get("KUBECONFIG"):
        return "`veil` does not read KUBECONFIG. If that names a node of Veil, run `export VEIL_KUBECONFIG=$KUBECONFIG`"
    return _HINT


def _parsed(text: str) -> Any:
    """libyaml reads certificates ten times as fast; PyYAML's own parser says better what is wrong."""
    with suppress(yaml.YAMLError):
        return yaml.load(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))  # noqa: S506 - both are safe
    return yaml.safe_load(text)


def _entry(path: Path, document: dict[str, Any], section: str, key: str, name: str) -> dict[str, Any]:
    names = []
    for entry in _entries(document, section):
        if isinstance(entry.get(key), dict):
            names.append(str(entry.get("name")))
            if names[-1] == name:
                found: dict[str, Any] = entry[key]
                return found
    raise ConfigInvalid(f"{path}: {section} has no {name!r}", hint=f"it has: {', '.join(names) or 'none'}")


def _ca(path: Path, cluster: dict[str, Any]) -> str:
    try:
        if data := cluster.get("certificate-authority-data"):
            return base64.b64decode(data, validate=True).decode()
        if file := cluster.get("certificate-authority"):
            return (path.parent / str(file)).read_text()
    except (OSError, ValueError) as error:
        raise ConfigInvalid(f"{path}: its certificate authority cannot be read: {error}", hint=_HINT) from error
    return ""
