"""The controllers reach their node over the unix socket that ``VEIL_CONTROLLERS_SOCKET`` names; kopf is set up for it here.

A node starts them as a child (``launch.py``). By hand, against a running node, the same files work with kopf's own command:

    VEIL_CONTROLLERS_SOCKET=… kopf run --standalone --all-namespaces controllers/connection.py controllers/workload.py

Nothing is written to the objects for kopf's own sake: handlers react to events and look at the whole state, so there is no
progress to persist, no finalizer to hold a deletion up and no last state to compare with.
"""

import os
from pathlib import Path
from typing import Any

import aiohttp
import kopf

from veil.client.api import ApiClient
from veil.client.kubeconfig import KubeConfig
from veil.errors import ConfigInvalid
from veil.model.rollout.instance import PLAN_HEADER

SOCKET_VARIABLE = "VEIL_CONTROLLERS_SOCKET"
EVERYBODY_VARIABLE = "VEIL_EVERYBODY_SOCKET"
"""This socket shows all objects, not only those that this node is in charge of; without it, SOCKET_VARIABLE's is used."""

ERROR_BACKOFFS_S = (0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
"""kopf's pauses after errors. Its defaults start at a second, which is too slow for a socket on the same machine."""


def config(variable: str = SOCKET_VARIABLE) -> KubeConfig:
    """Returns the configuration of a client that the handlers use. Raises ConfigInvalid without a socket."""
    path = os.environ.get(variable) or os.environ.get(SOCKET_VARIABLE, "")
    if not path:
        raise ConfigInvalid(f"{SOCKET_VARIABLE} is not set", hint="set it to the path of the node's controllers.sock")
    return KubeConfig(server=f"unix://{Path(path).absolute()}")


@kopf.on.login()
async def login(**_: Any) -> kopf.AiohttpSession:
    """Connects kopf to the same socket. Each event costs kopf a millisecond, so it asks for none that the handlers ignore."""
    connector = aiohttp.UnixConnector(str(config().socket), limit=0)
    session = aiohttp.ClientSession(connector=connector, headers={PLAN_HEADER: "true"})  # noqa: TID251 - this node's own API
    return kopf.AiohttpSession(server="http://localhost", aiohttp_session=session, default_namespace="default")


@kopf.on.startup()
async def configure(settings: kopf.OperatorSettings, memo: kopf.Memo, **_: Any) -> None:
    """Makes the clients, and has kopf run alone and leave no traces on the objects.

    ``memo.client`` is the handlers' way to what this node is in charge of, ``memo.everybody`` to all objects; ``memo.folder`` is
    for files that may be lost.
    """
    memo.client = ApiClient(config())
    memo.everybody = ApiClient(config(EVERYBODY_VARIABLE))
    memo.folder = Path(config().server.removeprefix("unix://")).parent / "git"
    settings.posting.enabled = False
    settings.scanning.disabled = True
    settings.peering.standalone = True
    settings.process.ultimate_exiting_timeout = None
    settings.networking.error_backoffs = ERROR_BACKOFFS_S


@kopf.on.cleanup()
async def close(memo: kopf.Memo, **_: Any) -> None:
    await memo.client.close()
    await memo.everybody.close()
