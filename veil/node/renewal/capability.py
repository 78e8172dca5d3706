"""Adds the renewal of the keys to the node."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial

from veil.cluster.chain.later_blocks import LaterBlocks
from veil.cluster.chain.ports import Finality
from veil.cluster.members_chain.status import ask_for_block
from veil.cluster.mesh.serving import CheckedHandler
from veil.node.conditions.health import Condition
from veil.node.epochs.budget import limit_by
from veil.node.epochs.keeper import SHARE_LOST
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.peers.member import LocalMember
from veil.node.ports.capability import Capability
from veil.node.renewal.ports import OwnKeys
from veil.node.renewal.renewer import HURRY_S, SYNC_S, KeyRenewer
from veil.node.renewal.statuses import KEY_RENEWAL
from veil.node.renewal.writes import RegistryWrites
from veil.secrecy.ceremony.unattended.lines import DealerOrder, DealerOutcome
from veil.secrecy.ceremony.unattended.process import deal_in_child
from veil.secrecy.fhe.evaluation import installed

LOOP = "renewal of the keys"


class RenewalCapability(Capability):
    """Renews the keys, if the operator has given a standing consent."""

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        projection = node.state.projection
        self._wake = partial(node.forward.wake, LOOP)
        self._renewer = KeyRenewer(
            LocalMember(local.identity, projection.cluster, node.state.mesh, projection, local.clock),
            local.settings.directory,
            keys=partial(_own_keys, node),
            machine=_ThisMachine(node),
            writes=RegistryWrites(local.chain, projection),
        )

    def loops(self) -> list[Periodic]:
        return [Periodic(LOOP, self._sync, SYNC_S, rest_s=HURRY_S, needs_chain=True)]

    async def _sync(self) -> None:
        await self._renewer.sync()
        if self._renewer.is_hurried:
            self._wake()

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {KEY_RENEWAL: self._renewer.serve}

    def conditions(self) -> list[Condition]:
        return [Condition("KeysRenewed", "RenewalNotDue", "RenewalWaits", lambda: self._renewer.verdict)]

    async def close(self) -> None:
        await self._renewer.close()


@dataclass(frozen=True, slots=True)
class _ThisMachine:
    node: CoreParts

    def check_evaluator(self) -> None:
        installed.check()

    async def deal(self, order: DealerOrder, note: Callable[[str], None]) -> DealerOutcome:
        chain = self.node.local.chain
        level = Finality(self.node.state.view.policy().finality or self.node.local.settings.finality)
        wake = partial(ask_for_block, self.node.local.settings.directory)
        blocks = LaterBlocks(
            chain.endpoints, level, send_empty=partial(chain.sender.send, chain.operator, b""), note=note, wake=wake
        )
        outcome = await deal_in_child(order, blocks, note)
        self.node.forward.wake(LOOP)
        return outcome


def _own_keys(node: CoreParts) -> OwnKeys | None:
    keeper = node.keys.epochs
    if (parts := keeper.parts) is None:
        return None
    limit = limit_by(node.local.journal.rounds, parts.key_epoch, node.state.view.policy(), padded=parts.encryptor.pads_demands)
    is_prepared = keeper.prepared.is_ok or keeper.prepared.reason == keeper.fhe.reason == "ClassUnreachable"
    prepared = keeper.next_parts.key_epoch if keeper.next_parts is not None and is_prepared else None
    return OwnKeys(parts.key_epoch, limit.used / max(1, limit.allowed), keeper.fhe.reason in SHARE_LOST, prepared)
