"""Loads a node's settings, and writes its ``node.env``.

A node reads them from its environment and, below that, from ``node.env`` in its directory (``NAME=value`` lines), so that a
service manager, a shell and `veil dev` configure it in the same way.
"""

import difflib
import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import MISSING
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.settings import env_file
from veil.base.settings import values as value
from veil.base.settings.node import FEE_MAX, GROUPS, NodeSettings, settings_by_variable
from veil.errors import ConfigInvalid

ENV_FILE = "node.env"

NO_SETTINGS = (
    "VEIL_CONTROLLERS_OPERATOR",
    "VEIL_CHAIN_PROGRAMS",
    "VEIL_CONTROLLERS_SOCKET",
    "VEIL_EVALD_MEMORY_BYTES",
    "VEIL_EVERYBODY_SOCKET",
    "VEIL_INSTANCE",
    "VEIL_KUBECONFIG",
    "VEIL_NAMESPACE",
    "VEIL_NODE",
    "VEIL_OPERATOR_KEY",
)
"""What else is called VEIL_… in an environment: the command line's, a node's children's, and a container's."""

_OF_TESTS = ("VEIL_TEST_", "VEIL_SIM_")

_OF_SERVICES = re.compile(r"_SERVICE_(HOST|PORT)(_|=)|_PORT_\d+_(TCP|UDP|SCTP)(_|=)|_PORT=\w+://")
"""What Kubernetes and Docker put into every container beside a service that is called veil-something."""


def read_env_file(path: Path) -> dict[str, str]:
    """The lines ``NAME=value`` in ``path``, if there is one."""
    return env_lines(path).values


def env_lines(path: Path) -> env_file.EnvFile:
    """Returns the values in ``path``, and what is wrong with its other lines. Raises ConfigInvalid if it is unreadable."""
    return env_file.read(path, settings_by_variable())


def unknown_variables(environment: Mapping[str, str] | None = None) -> list[str]:
    """A sentence for each VEIL_… in the environment that means nothing: somebody may have mistyped a setting."""
    return [_unknown(name) for name in _strays(os.environ if environment is None else environment)]


def _strays(environment: Mapping[str, str]) -> list[str]:
    taken = {*settings_by_variable(), *NO_SETTINGS}
    own = [name for name, text in environment.items() if name.startswith("VEIL_") and not _OF_SERVICES.search(f"{name}={text}")]
    return sorted(name for name in own if name not in taken and not name.startswith(_OF_TESTS))


def _unknown(name: str) -> str:
    near = difflib.get_close_matches(name, settings_by_variable(), 1, 0.8)
    return f"{name}: no such setting" + (f"; did you mean {near[0]}?" if near else "")


def _lost_limits(file: env_file.EnvFile, environment: Mapping[str, str]) -> Iterator[str]:
    """Yields a sentence for each limit that the environment empties or misspells."""
    for name in env_file.LIMITS:
        if file.values.get(name, "") not in ("", "0") and environment.get(name) == "":
            yield f"{name}: is empty in the environment, which would lift the limit of {file.places[name]}: remove one of them"
    for name in _strays(environment):
        if environment[name] and env_file.closest_setting(name, settings_by_variable()) in env_file.LIMITS:
            yield f"in the environment, {_unknown(name)}"


def load_settings(directory: Path, environment: Mapping[str, str] | None = None) -> NodeSettings:
    """The settings of the node in ``directory`` (whatever VEIL_DIR says): the environment first, then ``node.env``.

    Raises ConfigInvalid, naming every variable that is missing, unknown or wrong, and every limit that would be lost.
    """
    environment = os.environ if environment is None else environment
    known = settings_by_variable()
    file = env_lines(directory / ENV_FILE)
    wrong = [f"{place}: {_unknown(name)}" for name, place in file.places.items() if name not in known]
    wrong += [*file.refused, *_lost_limits(file, environment)]
    values = file.values | {name: value for name, value in environment.items() if name in known} | {"VEIL_DIR": str(directory)}
    parsed: dict[str, dict[str, Any]] = {group: {} for group in GROUPS}
    for variable, (group, item) in known.items():
        if values.get(variable, "") == "":
            if item.default is MISSING:
                wrong.append(f"{variable}: not set ({item.metadata['doc']})")
            continue
        place = "" if variable in environment or variable not in file.places else f"{file.places[variable]}: "
        try:
            parsed[group][item.name] = item.metadata["parse"](values[variable])
        except ValueError as error:
            wrong.append(f"{place}{variable}: {values[variable]!r} {error}")
        if variable in env_file.LIMITS and parsed[group].get(item.name) == ():
            wrong.append(f"{place}{variable}: {values[variable]!r} names nothing, and so sets no limit: fill it in, or remove it")
    if parsed[""].get("secret_reserve_percent") and parsed[""].get("runtime") == "kubernetes":
        wrong.append("VEIL_SECRET_RESERVE_PERCENT: a Kubernetes member's placeholders would reveal a reserve: remove the setting")
    if parsed["oidc"].get("issuer") and not parsed["oidc"].get("client_id"):
        wrong.append("VEIL_OIDC_CLIENT_ID: not set, and VEIL_OIDC_ISSUER needs it")
    if wrong:
        raise ConfigInvalid("\n".join(wrong), hint=f"set them in the environment or in {directory / ENV_FILE}")
    if "docker_socket" in parsed[""] and "runtime" not in parsed[""] and _may_choose_docker(directory):
        parsed[""]["runtime"] = "docker"
    return NodeSettings(**parsed[""], **{group: kind(**parsed[group]) for group, kind in GROUPS.items() if group})


def fee_max_of_environment() -> int | None:
    """Returns VEIL_CHAIN_FEE_MAX in wei, for a command that has no node's directory. Raises ConfigInvalid."""
    text = os.environ.get(FEE_MAX, "")
    try:
        return value.fee(text) if text else None
    except ValueError as error:
        raise ConfigInvalid(f"{FEE_MAX}: {text!r} {error}", hint="correct it in the environment") from error


def _may_choose_docker(directory: Path) -> bool:
    """A node that has begun with containerd goes on with it: its containers are there."""
    return presence.exists(docker_files(directory)) or not presence.exists(directory / "journal.db")


def docker_files(directory: Path) -> Path:
    """What the docker runtime keeps of the node in ``directory``; there from the first start on."""
    return directory / "docker"


def write_settings(directory: Path, values: Mapping[str, str]) -> None:
    """Write ``node.env``; only known settings are taken."""
    if unknown := sorted(values.keys() - settings_by_variable().keys()):
        raise ConfigInvalid(f"no such setting: {', '.join(unknown)}")
    (directory / ENV_FILE).write_text("".join(f"{name}={value}\n" for name, value in values.items()))
