"""Runs the program that a kubeconfig's ``exec`` entry names, as kubectl does, and keeps its token until that expires.

Source: Kubernetes' API client.authentication.k8s.io, v1 and v1beta1.
"""

import os
import subprocess
import sys
from datetime import datetime
from pathlib import Path
from threading import Lock
from typing import Annotated

import msgspec

from veil.base.processes import subprocesses
from veil.base.types import Clock, Obj
from veil.errors import ConfigInvalid

RENEW_BEFORE_S = 10.0


class _Variable(msgspec.Struct):
    name: str
    value: str


class _Entry(msgspec.Struct, rename="camel"):
    api_version: str
    command: str
    args: list[str] | None = None
    env: list[_Variable] | None = None
    install_hint: str = ""
    interactive_mode: str = "IfAvailable"
    provide_cluster_info: bool = False


class _Status(msgspec.Struct, rename="camel"):
    token: Annotated[str, msgspec.Meta(pattern=r"^[!-~]+\Z")]
    expiration_timestamp: datetime | None = None


class _Credential(msgspec.Struct):
    status: _Status


class CredentialPlugin:
    """The ``entry`` of the kubeconfig at ``path``, for its ``cluster``. Threads share one run. Raises ConfigInvalid."""

    def __init__(self, entry: object, path: Path, cluster: Obj, clock: Clock) -> None:
        try:
            self._entry = msgspec.convert(entry, _Entry)
        except msgspec.ValidationError as error:
            raise ConfigInvalid(f"{path}: the user's exec entry is wrong: {error}", hint="correct it") from error
        if "/" in self._entry.command:
            self._entry.command = str(path.absolute().parent / self._entry.command)
        self._cluster = cluster
        self._clock = clock
        self._running = Lock()
        self._token = ""
        self._until_s = float("-inf")

    def entry(self) -> Obj:
        """Returns the entry for a kubeconfig in any folder."""
        return {name: value for name, value in msgspec.to_builtins(self._entry).items() if value}

    def token(self) -> str:
        """Returns a token that has not expired. Blocks while the program runs, which may ask the user."""
        with self._running:
            if self._clock.now_s() >= self._until_s:
                status = self._run()
                ends = status.expiration_timestamp
                self._token = status.token
                self._until_s = ends.timestamp() - RENEW_BEFORE_S if ends else float("inf")
            return self._token

    def _run(self) -> _Status:
        entry = self._entry
        asks = entry.interactive_mode != "Never" and sys.stdin is not None and sys.stdin.isatty()
        spec = {"interactive": asks, **({"cluster": self._cluster} if entry.provide_cluster_info else {})}
        info = msgspec.json.encode({"apiVersion": entry.api_version, "kind": "ExecCredential", "spec": spec}).decode()
        try:
            done = subprocesses.run(
                [entry.command, *(entry.args or ())],
                env={**os.environ, **{one.name: one.value for one in entry.env or ()}, "KUBERNETES_EXEC_INFO": info},
                stdin=None if asks else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
            )
            if done.returncode == 0:
                return msgspec.json.decode(done.stdout, type=_Credential).status
            why = f"exit code {done.returncode}"
        except (OSError, ValueError, msgspec.DecodeError) as error:
            why = str(error)
        raise ConfigInvalid(
            f"the kubeconfig's program {entry.command} gave no token: {why}",
            hint=entry.install_hint or "check the user's exec entry, or sign in with `veil login`",
        )
