"""Connections to ports of an Instance: only where it has a network of its own, and only to what runs here."""

from dataclasses import replace
from typing import Any

import pytest

from veil.errors import ContainerFailed, Forbidden, NotFound
from veil.host.runtime.machine.netns import tcp_socket

pytestmark = pytest.mark.looptime


async def test_who_has_no_network_of_its_own_is_not_connected_to(host: Any) -> None:
    made = host.instance(1)
    host.want(made, replace(host.instance(2), spec={**made.spec, "hostNetwork": True}))
    with pytest.raises(Forbidden, match="uses hostNetwork"):
        await host.agent.sessions.open_port(host.key(2), 80)
    with pytest.raises(NotFound, match="does not run"):
        await host.agent.sessions.open_port(host.key(3), 80)


async def test_a_port_where_nothing_listens(host: Any) -> None:
    host.want(host.instance(1))
    await host.until(lambda: host.status(1).phase == "Running")
    with tcp_socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with pytest.raises(ContainerFailed, match="nothing answers at port"):
            await host.agent.sessions.open_port(host.key(1), unused.getsockname()[1])
