"""Says when an idle chain needs a block before its long pause is over: the chain's time moves only with blocks."""

from veil.cluster.members_chain.programs.geth import GethClient
from veil.cluster.members_chain.registry import RegistryReader
from veil.cluster.members_chain.rules.blocks import GAS_LIMIT, EvmBlock
from veil.model.store.terms import TERM_S
from veil.model.wire.compatibility import RARE_BLOCKS

SHORT_PAUSE_S = 20.0
"""How long the short pause between empty blocks is. Release 0.8.0 counts on it.

It also applies while an account waits for its gas, or a node for the end of its turn in the placement log.
"""

TURN_BLOCKS = 256
"""How far back the machine looks for turns."""


class EmptyBlocks:
    """Decides when the machine that has ``account`` asks for an empty block. Raises ChainUnavailable."""

    def __init__(self, geth: GethClient, registry: RegistryReader, account: bytes) -> None:
        self._geth = geth
        self._registry = registry
        self._account = account
        self._term = 0
        self._judged = (-1, False)

    async def is_due(self, head: EvmBlock, rested_s: float, now_s: float) -> bool:
        """True if an empty block is due.

        A new term gets its block at once, so that its coordinators have listened before the next apply.
        """
        before = self._term
        self._term = int(now_s // TERM_S)
        if self._term > max(before, head.time_s // TERM_S):
            return True
        if rested_s < SHORT_PAUSE_S:
            return False
        if self._judged[0] != head.number:
            self._judged = head.number, await self._has_short_pause(head)
        return self._judged[1]

    async def _has_short_pause(self, head: EvmBlock) -> bool:
        account = await self._geth.account(self._account)
        return (
            not RARE_BLOCKS.is_in(await self._registry.least_version())
            or (account.gwei < GAS_LIMIT and await self._gets_gas())
            or head.time_s < await self._registry.turns_end_s(max(0, head.number - TURN_BLOCKS), head.number)
        )

    async def _gets_gas(self) -> bool:
        members = await self._registry.membership()
        return members is not None and self._account in members.accounts
