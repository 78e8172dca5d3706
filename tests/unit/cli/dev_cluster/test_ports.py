"""What a development cluster gives workloads of the machine's ports."""

import pytest

from veil.base.settings import values as setting_values
from veil.cli.dev_cluster.nodes import HOST_PORTS

pytestmark = pytest.mark.unit


def test_web_servers_have_their_ports_and_nobody_has_sshds() -> None:
    given = setting_values.ports(HOST_PORTS)
    assert [port for port in (22, 25, 53, 80, 443, 8080) if any(port in part for part in given)] == [80, 443, 8080]
