"""Names this machine's validator in the registry, and withdraws it for a planned stop.

A withdrawal names the validators that it was decided on, and the registry refuses it if they have changed. So machines that stop
at the same moment leave a majority, and the rules for blocks have no part in it.
"""

import logging
from collections.abc import Collection, Sequence

from veil.base.types import Address, Clock
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.keccak import keccak
from veil.cluster.chain.transactions.sender import Sender
from veil.cluster.chain.transactions.signer import Signer
from veil.cluster.members_chain.application import ChainApplication
from veil.cluster.members_chain.drain import WITHDRAWING, WITHDRAWN, Withdrawal
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.programs.geth import GethClient, from_hex
from veil.cluster.members_chain.registry import RegistryReader, ValidatorSeat, selector
from veil.cluster.members_chain.rules.blocks import FRESH_S
from veil.cluster.members_chain.rules.membership import quorum
from veil.cluster.members_chain.status import ask_for_block, chain_status
from veil.errors import VeilError

log = logging.getLogger(__name__)

RETRY_S = 10.0

NO_MAJORITY = Withdrawal("Stays", "a majority of the organisations has to remain as validators")
STOPPED = Withdrawal("Stays", "the chain makes no blocks")
TOO_FEW = Withdrawal("Stays", "too few of the other validators are connected")
OLD_REGISTRY = Withdrawal("Stays", "the registry refuses it, as that of release 0.8.0 does (`veil registry upgrade`)")


def is_majority(keys: Collection[bytes], seats: Sequence[ValidatorSeat]) -> bool:
    """True if more than half of the organisations validate with these keys. A copied key counts once."""
    named = [seat.key for seat in seats if not seat.is_witness]
    return 2 * len({*named} & {*keys}) > len(named)


class OwnValidator:
    """Announces and withdraws this machine's validator, one step for each call. Raises ChainUnavailable.

    It lives as long as one run of CometBFT.
    """

    def __init__(self, files: ChainFiles, application: ChainApplication, signer: Signer, rpc_url: str, clock: Clock) -> None:
        self._files = files
        self._application = application
        self._signer = signer
        self._rpc_url = rpc_url
        self._clock = clock
        self._key = files.validator().peer_id
        self._geth = GethClient(files.geth_socket)
        self._address = Address(files.read_genesis().registry)
        self._registry = RegistryReader(self._geth, self._address)
        self._looked_at = b""
        self._retry_s = float("-inf")
        self._asked_s = float("-inf")

    async def announce(self) -> None:
        """Names the key in the registry once this machine has the newest blocks.

        A barred machine waits until its bar is lifted: naming the key then shows that it runs.
        """
        root = self._application.head.state_root
        call = selector("setValidator(bytes32)") + self._key
        if root == self._looked_at or await self._is_barred():
            return
        in_registry = await self._registry.membership()
        if (
            not in_registry
            or self._key in in_registry.validators
            or await self._registry.result(call, self._signer.address) is None
        ):
            self._looked_at = root
            return
        status = await chain_status(self._files.directory)
        if status.catching_up or status.is_stopped:
            return
        if status.age_s < FRESH_S:
            await self._send(call, "name this machine as a validator")
        elif self._clock.monotonic_s() >= self._asked_s + RETRY_S:
            self._asked_s = self._clock.monotonic_s()
            await ask_for_block(self._files.directory)

    async def withdraw(self, *, may_return: bool) -> Withdrawal:
        """Takes one step towards withdrawing the validator, and returns how far it has got.

        It also waits for another machine's withdrawal, which needs this machine's votes for two more blocks. A validator that
        ``may_return`` comes back if the others have lost their majority.
        """
        head = self._application.head
        status = await chain_status(self._files.directory)
        in_registry = await self._registry.membership()
        seats = await self._registry.seats()
        validators = {*self._application.membership.validators}
        if status.is_stopped:
            return STOPPED if self._key in validators or any(validator.is_own for validator in status.validators) else WITHDRAWN
        if head != self._application.head or not self._application.is_settled:
            return WITHDRAWING
        others = validators - {self._key}
        if self._key not in validators:
            if may_return and not is_majority(others, seats):
                await self.announce()
            return WITHDRAWN
        if not in_registry or not is_majority(others & {*in_registry.validators}, seats):
            return NO_MAJORITY if (await self._geth.block()).number == head.number else WITHDRAWING
        if sum(other.is_connected or other.signs for other in status.validators if not other.is_own) < quorum(len(others)):
            return TOO_FEW
        call = selector("withdrawValidator(bytes32)") + keccak(b"".join(in_registry.validators))
        if await self._registry.result(call, self._signer.address) is None:
            return OLD_REGISTRY if in_registry == await self._registry.membership() else WITHDRAWING
        if sum(seat.key == self._key for seat in seats) > 1:
            return Withdrawal("Stays", "another member has named its key")
        await self._send(call, "withdraw this machine's validator")
        return WITHDRAWING

    async def _is_barred(self) -> bool:
        barred = self._application.membership.bars.organisations
        return bool(barred) and await self._registry.organisation_of(from_hex(self._signer.address)) in barred

    async def _send(self, call: bytes, purpose: str) -> None:
        if self._clock.monotonic_s() < self._retry_s or not (await self._geth.account(from_hex(self._signer.address))).gwei:
            return  # the next block brings its allowance
        endpoints = Endpoints([self._rpc_url], self._address)
        sender = Sender(endpoints, self._signer)
        try:
            log.info("asking the registry to %s", purpose)
            await sender.send(self._address, call)
        except VeilError as error:
            log.warning("the registry did not %s: %s", purpose, error.message)
            self._retry_s = self._clock.monotonic_s() + RETRY_S
        finally:
            await sender.close()
            await endpoints.close()
