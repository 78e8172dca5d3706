"""Lets other processes use the machines that one process keeps, through a socket in a folder that only its user can enter."""

import traceback
from collections.abc import Callable
from contextlib import suppress
from multiprocessing.connection import Client, Listener
from pathlib import Path
from typing import cast

from bench.virtual_node.machines import PairMachines
from veil.errors import NodeUnavailable

SOCKET = "machines.sock"


def serve(machines: PairMachines, directory: Path) -> None:
    """Answers one call at a time, until this process is interrupted."""
    with Listener(str(directory / SOCKET)) as listener:
        while True:
            with suppress(EOFError, ConnectionError), listener.accept() as caller:  # a caller may end at any time
                method, arguments, options = caller.recv()
                try:
                    answer = getattr(machines, method)(*arguments, **options), ""
                except Exception:  # noqa: BLE001 - the caller raises it, and the machines stay
                    answer = None, traceback.format_exc()
                caller.send(answer)


def attach(directory: Path) -> PairMachines:
    """Returns the machines that are kept there. A call that fails raises NodeUnavailable."""
    return cast(PairMachines, _Calls(directory / SOCKET))


class _Calls:
    def __init__(self, socket: Path) -> None:
        self._socket = socket

    def __getattr__(self, method: str) -> Callable[..., object]:
        def call(*arguments: object, **options: object) -> object:
            with Client(str(self._socket)) as keeper:
                keeper.send((method, arguments, options))
                answer, error = keeper.recv()
            if error:
                raise NodeUnavailable(error)
            return answer

        return call
