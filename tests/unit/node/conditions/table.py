"""Tests read the node's real table of conditions here, with mocks for the parts behind it."""

import inspect
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

from veil.base.settings.node import NodeSettings
from veil.cli.nodes.features import features_for
from veil.node.conditions.health import ConditionVerdict
from veil.node.parts.assembly import _make_capabilities
from veil.node.parts.conditions import Health, make_health
from veil.node.parts.machine_hosting import MachineHosting


def health_of(**parts: Any) -> Health:
    """Returns the health of a node that has ``parts``, and a mock for each other one. It runs on a machine."""
    replicas = MagicMock(hosting=MagicMock(conditions=lambda: MachineHosting.conditions(MagicMock())))
    core = MagicMock()
    core.local.identity.peer_id = bytes(32)
    core.local.settings = NodeSettings(directory=Path("/node"), name="here", rpc_urls=("http://chain.invalid",), contract="")
    capabilities = _make_capabilities(core, features_for(core.local.settings))
    parts = {"replicas": replicas, "capabilities": capabilities} | parts
    return make_health(**{name: MagicMock() for name in inspect.signature(make_health).parameters} | parts)


async def verdict(kind: str, health: Health) -> ConditionVerdict:
    """Returns what the condition ``kind`` says now."""
    return (await next(one for one in health.table if one.kind == kind).examine())[0]
