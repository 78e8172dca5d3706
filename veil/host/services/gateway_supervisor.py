"""Sends the state of services to the gateway, which Kubernetes runs in the node's pod in place of a child process."""

import os
from collections.abc import Callable, Iterable
from pathlib import Path

import msgspec

from veil.base.types import Clock
from veil.host.services.proxy import ProxyStatus
from veil.host.services.routes import REPORT, TOUCH_S, VOUCHED, GatewayReport, GatewayState, age_s
from veil.host.services.state import DIALS_OUT, Certificate, Site
from veil.host.services.supervisor import CarrierSupervisor

SILENT_S = 4 * TOUCH_S
"""A gateway that has not touched its report for so long counts as ended."""

NO_ENTRANCE = "its home node is a Kubernetes cluster, which accepts no connections from outside"


class GatewaySupervisor(CarrierSupervisor):
    """Writes the state of a gateway (:mod:`veil.host.services.carrier.gateway`), and reads its report."""

    def __init__(self, directory: Path, clock: Clock, *, on_served: Callable[[], object] = lambda: None) -> None:
        super().__init__(directory, address="", listen="", cgroup="", on_served=on_served)
        self._clock = clock

    @property
    def port(self) -> int:
        return DIALS_OUT

    @property
    def proxy_status(self) -> ProxyStatus:
        return ProxyStatus(reason="NotListening", message=NO_ENTRANCE)

    @property
    def gateway(self) -> GatewayState:
        """The state that was last written for the gateway, even if an earlier process of the node wrote it."""
        return self._state.gateway

    def open(self, sites: Iterable[Site], certificates: Iterable[Certificate], ports: tuple[int, int]) -> None:
        """Keeps no certificates, since no client gets here."""
        super().open(sites, (), ports)

    def route(self, gateway: GatewayState) -> None:
        """Tells the gateway exactly these routes. Blocks. Raises OSError."""
        self._write(gateway=gateway)

    def vouch(self) -> None:
        """Tells the gateway that the addresses of Instances are current. Blocks. Raises OSError."""
        path = self._directory / VOUCHED
        now_s = self._clock.now_s()
        path.touch()
        os.utime(path, (now_s, now_s))

    def report(self) -> GatewayReport:
        """Returns what the gateway reported last; nothing before its first report."""
        try:
            return msgspec.json.decode((self._directory / REPORT).read_bytes(), type=GatewayReport)
        except OSError, msgspec.DecodeError:
            return GatewayReport()

    async def sync(self) -> None:
        """Notes whether the gateway runs. Level-triggered."""
        is_silent = age_s(self._directory / REPORT, self._clock.now_s()) > SILENT_S
        self.problem = "the gateway does not run: see `kubectl logs --container=gateway` of the node's pod" if is_silent else ""

    async def close(self) -> None:
        """Does nothing: the gateway ends with its pod."""
