"""Controls the haproxy that serves a machine's sites, for the node and for the processes that carry connections."""

import asyncio
import contextlib
import hashlib
import signal
from collections.abc import Sequence
from pathlib import Path

import msgspec

from veil.errors import ContainerFailed
from veil.host.runtime.machine.detached import ProcessId, children_of, kill_session, read_record
from veil.host.services.state import Certificate, Site

RECORD = "proxy.pid"
"""This file beside the state file names the process (:mod:`veil.host.runtime.machine.detached`)."""

ASKED_MAX = 5
ENDS_S = 1.0
"""How often haproxy is signalled, and how long it has each time. It misses a signal while it restarts."""

LOOK_S = 0.05

STATUS = "services.sites"
"""This file beside the state file holds a :class:`ProxyStatus`, as JSON."""


class ProxyStatus(msgspec.Struct, frozen=True):
    """Says how the sites are served. haproxy has been given ``ports``; ``reason`` and ``message`` say why not all are open.

    ``serves`` is the :func:`mark` of what is served there.
    """

    ports: tuple[int, ...] = ()
    reason: str = ""
    message: str = ""
    serves: str = ""


def mark(sites: Sequence[Site], certificates: Sequence[Certificate]) -> str:
    """Returns a digest that is equal for equal sites and certificates."""
    return hashlib.sha256(msgspec.json.encode((sites, certificates))).hexdigest()[:16]


def read_status(beside: Path) -> ProxyStatus:
    """Returns the status that was written last; an empty one before there was a site."""
    with contextlib.suppress(OSError, msgspec.DecodeError):
        return msgspec.json.decode((beside / STATUS).read_bytes(), type=ProxyStatus)
    return ProxyStatus()


def write_status(beside: Path, status: ProxyStatus) -> None:
    (beside / STATUS).write_bytes(msgspec.json.encode(status))


def running(beside: Path) -> ProcessId | None:
    process = read_record(beside / RECORD)
    return process if process is not None and process.alive() else None


async def renew(process: ProcessId) -> None:
    """Makes haproxy read its configuration again: it then has another worker. Raises ContainerFailed."""
    before = children_of(process)
    for _ in range(ASKED_MAX):
        process.send(signal.SIGUSR2)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(ENDS_S):
                while True:
                    if children_of(process) - before:
                        return
                    await asyncio.sleep(LOOK_S)
    raise ContainerFailed("haproxy does not accept new rules", hint="check whether it is overloaded")


def stop(beside: Path) -> None:
    """Ends haproxy with its connections, if it runs. Blocks until it is gone."""
    process = running(beside)
    for number in (*(signal.SIGTERM,) * ASKED_MAX, signal.SIGKILL):
        if process is None or not process.send(number) or process.wait_gone_sync(ENDS_S):
            break
    if process is not None:
        kill_session(process)
    (beside / RECORD).unlink(missing_ok=True)
