"""Connects a command to a node (kubeconfig, namespace, client), and defines the options that most commands share."""

from collections.abc import Callable
from pathlib import Path
from threading import Lock
from typing import TYPE_CHECKING, Any, TypeVar

import click

from veil.base.output.account_names import accounts_in, with_names

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kubeconfig import KubeConfig
    from veil.errors import VeilError

F = TypeVar("F", bound=Callable[..., Any])


class NodeConnection:
    """Holds the global options that select a node. A command that needs the node gets its client here."""

    def __init__(self, kubeconfig: Path | None, context: str) -> None:
        self._path = kubeconfig
        self._context = context
        self._config: KubeConfig | None = None
        self._warned: set[str] = set()
        self._warned_lock = Lock()
        self._given_namespace = ""
        self._names: dict[str, str] | None = None

    @property
    def path(self) -> Path:
        """Returns the kubeconfig's file."""
        from veil.client.kubeconfig import config_path

        return self._path or config_path()

    def config(self) -> "KubeConfig":
        """Returns the kubeconfig. Raises ConfigInvalid."""
        if self._config is None:
            from veil.client.kubeconfig import load

            self._config = load(self.path, self._context)
        return self._config

    def client(self) -> "BlockingClient":
        """Returns a client for one thread. Raises ConfigInvalid."""
        from veil.client.command_line.command_client import CommandClient

        return CommandClient(self.config(), warn=self._warn)

    def names_in(self, text: str) -> dict[str, str]:
        """Returns the names for the accounts in ``text``. It asks the node once, and only if the command uses a node."""
        if self._config is None or not accounts_in(text):
            return {}
        if self._names is None:
            from veil.client.command_line.account_names import names_at

            self._names = names_at(self._config)
        return self._names

    def named(self, text: str) -> str:
        """Returns ``text`` with the organisation's name beside each account that has one."""
        return with_names(text, self.names_in(text))

    def _warn(self, text: str) -> None:
        """Prints a warning of the node once, even if the node repeats it for many objects."""
        from veil.client.command_line.hints import in_namespace
        from veil.client.command_line.output import print_warning

        with self._warned_lock:
            is_new = text not in self._warned
            self._warned.add(text)
        if is_new:
            print_warning(in_namespace(text, self._given_namespace))

    def namespace(self, given: str) -> str:
        """Returns ``given``, or the namespace of the kubeconfig's context if ``given`` is empty."""
        self._given_namespace = given
        return given or self.config().namespace

    def hint_for(self, error: "VeilError") -> str:
        """Returns the hint for the error that ends a command: with the name that may be meant, and with the user's ``-n``."""
        from veil.client.command_line.hints import in_namespace
        from veil.client.command_line.missing import ObjectMissing

        return in_namespace(error.better_hint() if isinstance(error, ObjectMissing) else error.hint, self._given_namespace)


def namespace_option(function: F) -> F:
    return click.option("-n", "--namespace", default="", help="the namespace (default: the kubeconfig's)")(function)


def selector_option(function: F) -> F:
    return click.option("-l", "--selector", default="", help="only objects with these labels, e.g. app=web,tier!=db")(function)


def parse_duration(text: str) -> float:
    """Returns the seconds of a duration such as 90, 30s, 5m, 1h or 500ms. Raises ConfigInvalid."""
    from veil.errors import ConfigInvalid, InvalidInput
    from veil.model.kube_rules import duration

    try:
        return duration.parse_go_duration(text, more_units=("d", ""))
    except InvalidInput:
        raise ConfigInvalid(f"{text!r} is not a duration", hint="for example 30s, 5m, 1h30m") from None


def is_bare_name(words: tuple[str, ...]) -> bool:
    """True if ``words`` is one word that names no kind."""
    from veil.client.kinds import find
    from veil.errors import ConfigInvalid

    if len(words) != 1 or "/" in words[0] or "," in words[0]:
        return False
    try:
        find(words[0])
    except ConfigInvalid:
        return bool(words[0])
    return False


def refuse_beside_names(wanted: list[tuple[Any, str]], options: dict[str, object]) -> None:
    """Raises ConfigInvalid if objects are named and one of the selecting ``options`` is set: it would have no effect."""
    from veil.errors import ConfigInvalid

    set_options = [option for option, value in options.items() if value]
    if set_options and any(name for _, name in wanted):
        raise ConfigInvalid(f"{set_options[0]} cannot be combined with names", hint=f"leave out the names, or {set_options[0]}")


def names_of(words: tuple[str, ...], *, kind_needed: bool = False) -> list[tuple[Any, str]]:
    """Returns resources and names of ``kind name name…`` or ``kind/name kind/name…``; a kind alone has the name "".

    One name alone means a workload, unless ``kind_needed``: a mistyped kind must not delete one. Raises ConfigInvalid.
    """
    from veil.client.kinds import WORKLOADS, find
    from veil.errors import ConfigInvalid

    if is_bare_name(words):
        try:
            return [(find(words[0]) if kind_needed else WORKLOADS, words[0])]
        except ConfigInvalid as error:
            raise ConfigInvalid(error.message, hint=f"{error.hint}; for a workload write workload/{words[0]}") from None
    if any("/" in word for word in words):
        malformed = [word for word in words if word.count("/") != 1 or word.endswith("/")]
        if malformed:
            raise ConfigInvalid(f"{malformed[0]!r} is not kind/name", hint="write either `kind name…` or `kind/name kind/name…`")
        return [(find(kind), name) for kind, name in (word.split("/") for word in words)]
    kinds = words[0].split(",")
    names = words[1:]
    return [(find(kind), name) for kind in kinds for name in (names or ("",))]
