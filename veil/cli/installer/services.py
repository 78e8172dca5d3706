"""Finds the services that run the installation, checks their settings, and sees whether they work."""

import asyncio
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from veil.base.identity import peer_id_in
from veil.base.settings.loading import load_settings
from veil.cli.founding.report import NEEDED, own_node, unmet
from veil.client.blocking import BlockingClient, unix_config
from veil.client.kinds import NODES
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.status import chain_status
from veil.cluster.mesh.addresses import check_peer_id, parse_announce, parse_bootstrap, parse_listen
from veil.errors import DeadlineExceeded, VeilError
from veil.host.lending.stored import read_terms
from veil.node.founding import units
from veil.node.founding.units import CHAIN_UNIT, NODE_UNIT

RETURN_DEADLINE_S = 600.0
"""How long a restarted service may take to work as before. A node may first have to read the chain again."""

_POLL_S = 1.0
_ANSWERS = "answers"


@dataclass(frozen=True, slots=True)
class RunningService:
    unit: str
    directory: Path

    def check_settings(self) -> None:
        """Raises the VeilError that this release would end with at its start."""
        if self.unit == CHAIN_UNIT:
            ChainFiles(self.directory).read_genesis()
            ChainFiles(self.directory).read_address()
            return
        settings = load_settings(self.directory, units.unit_environment(self.unit))
        read_terms(self.directory)
        peer = peer_id_in(self.directory / "peer.key")
        check_peer_id(settings.peer_id, peer)
        parse_listen(settings.listen)
        parse_announce(settings.announce, peer)
        parse_bootstrap(settings.bootstrap)

    def faults(self) -> dict[str, str]:
        """Returns a sentence for each check that fails now."""
        try:
            return self._chain_faults() if self.unit == CHAIN_UNIT else self._node_faults()
        except VeilError as error:
            return {_ANSWERS: error.message}

    def wait_until_back(self, faults_before: Mapping[str, str]) -> None:
        """Waits until the service answers, and has no fault that is new since its restart. Raises DeadlineExceeded."""
        deadline_s = time.monotonic() + RETURN_DEADLINE_S
        while faults := new_faults(faults_before, self.faults()):
            if time.monotonic() > deadline_s:
                raise DeadlineExceeded(
                    f"the new release is installed, but {self.unit} does not work as before: {'; '.join(faults)}",
                    hint=f"see `journalctl -u {self.unit}`, and update no other machine until it works",
                )
            time.sleep(_POLL_S)

    def _chain_faults(self) -> dict[str, str]:
        status = asyncio.run(chain_status(self.directory))
        signs = any(validator.is_own and validator.signs for validator in status.validators)
        return {} if signs and not status.is_stopped else {"signs": "this machine's validator signs no blocks"}

    def _node_faults(self) -> dict[str, str]:
        with BlockingClient(unix_config(self.directory / "api.sock")) as client:
            if not (node := own_node(client.list(NODES)["items"])):
                return {_ANSWERS: "the node is starting"}
        return {kind: message for kind in (*NEEDED, "KeysReady", "FheReady") for message in unmet(node, [kind])}


def new_faults(before: Mapping[str, str], now: Mapping[str, str]) -> list[str]:
    """Returns what an update has to wait for. A service that did not answer before only has to answer."""
    if _ANSWERS in now:
        return [now[_ANSWERS]]
    return [] if _ANSWERS in before else [message for check, message in now.items() if check not in before]


def services_in_use() -> list[RunningService]:
    """Returns the services in use, the chain's first. It leaves out veil-containers, whose restart would stop the containers."""
    services = []
    for unit in (CHAIN_UNIT, NODE_UNIT):
        if (directory := units.unit_directory(unit)) and units.is_in_use(unit):
            services.append(RunningService(unit, directory))
    return services


def runs_from(service: RunningService, prefix: Path) -> bool:
    words = units.show(service.unit, "ExecStart").replace("=", " ").split()
    return any(Path(word).resolve().is_relative_to(prefix.resolve() / "bin") for word in words if word.startswith("/"))
