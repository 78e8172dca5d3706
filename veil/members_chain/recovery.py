"""Drafts, signs and applies the removal of validators that are lost for good."""

from collections.abc import Collection
from pathlib import Path

import msgspec
from msgspec.structs import replace

from veil.chain.transactions.signer import Signer
from veil.durable import replace_file
from veil.errors import Conflict, Forbidden, NotFound, Refused
from veil.members_chain.files import ChainFiles
from veil.members_chain.history import MembershipHistory
from veil.members_chain.programs.comet import CometClient
from veil.members_chain.programs.geth import GethClient, from_hex
from veil.members_chain.registry import RegistryReader
from veil.members_chain.rules.genesis import ConsensusStart
from veil.members_chain.rules.removals import SignedRemoval, signatures_needed
from veil.members_chain.status import STOPPED_S, chain_status

AGAIN_HINT = "see `veil chain status`; if the validator is still lost, begin with a new file"


class ValidatorRecovery:
    """Acts on one machine, whose chain service has to run. Raises ChainUnavailable, and Refused with the reason."""

    def __init__(self, directory: Path) -> None:
        self._files = ChainFiles(directory)
        self._genesis = self._files.read_genesis()
        self._geth = GethClient(self._files.geth_socket)
        self._registry = RegistryReader(self._geth, self._genesis.registry)
        self._history = MembershipHistory(self._files, self._genesis)

    async def draft(self, names: Collection[str]) -> SignedRemoval:
        """Returns the removal of these organisations' or witnesses' validators, without signatures."""
        status = await chain_status(self._files.directory)
        validators = {one.name: one for one in status.validators}
        for name in names:
            if name not in validators:
                raise NotFound(f"{name} has no validator", hint=f"the validators are {', '.join(validators)}")
            if validators[name].signs:
                raise Refused(f"{name} has signed a recent block", hint=f"if it was lost just now, wait {STOPPED_S:.0f} s")
        lost = tuple(sorted({validators[name].key for name in names}))
        return SignedRemoval(self._genesis.digest, lost, await self._restart(lost) if status.age_s >= STOPPED_S else None)

    async def names(self, removal: SignedRemoval) -> list[str]:
        """Returns whose validators are removed."""
        names = await self._registry.names()
        return sorted(names.get(key, key.hex()[:12]) for key in removal.lost)

    async def tally(self, removal: SignedRemoval) -> tuple[list[str], int]:
        """Returns the organisations that have signed, and how many have to."""
        parties = await self._registry.parties()
        return removal.signed_by(parties), signatures_needed(parties)

    async def is_applied(self, removal: SignedRemoval) -> bool:
        if removal.restart:
            return removal.restart == self._genesis.start
        return {*removal.lost} <= {*self._history.after((await self._geth.block()).number).removed}

    async def sign(self, removal: SignedRemoval, signer: Signer) -> SignedRemoval:
        """Returns the removal with the signature of ``signer``'s organisation."""
        await self._check(removal)
        parties = await self._registry.parties()
        own = [party for party in parties if from_hex(signer.address) in party.accounts]
        if not own:
            hint = "sign on the machine that holds the organisation's seat, or name the organisation's key with --keystore"
            raise Forbidden(f"{signer.address} signs for no organisation", hint=hint)
        if removal.restart and removal.restart != await self._restart(removal.lost):
            raise Conflict("the file names another last block or other validators than this machine has", hint=AGAIN_HINT)
        if removal.signed_by(own):
            return removal
        return replace(removal, signatures=(*removal.signatures, await signer.sign_typed(removal.message)))

    async def apply(self, removal: SignedRemoval) -> None:
        """Hands the removal to the chain if that runs, and otherwise to this machine's service."""
        await self._check(removal)
        signed, needed = await self.tally(removal)
        if len(signed) < needed:
            raise Forbidden(f"{len(signed)} of {needed} organisations have signed", hint="pass the file on to another")
        if removal.restart:
            replace_file(self._files.genesis, replace(self._genesis, start=removal.restart).to_bytes())
        elif (await chain_status(self._files.directory)).is_stopped:
            raise Conflict("the chain has stopped since the file was made", hint=AGAIN_HINT)
        elif not await CometClient(self._files.comet_socket).broadcast(msgspec.json.encode(removal)):
            raise Conflict("the validators have changed since the file was made", hint=AGAIN_HINT)

    async def _check(self, removal: SignedRemoval) -> None:
        if removal.genesis != self._genesis.digest:
            raise Conflict(
                "the file is for another chain, or for another of its recoveries", hint="apply the files in their order"
            )
        if removal.restart and (head := await self._geth.block()).number > removal.restart.number:
            raise Conflict(
                f"the file would undo final blocks: it ends at {removal.restart.number} of {head.number}", hint=AGAIN_HINT
            )

    async def _restart(self, lost: Collection[bytes]) -> ConsensusStart:
        head = await self._geth.block()
        if head.number < self._genesis.start.number:
            raise Conflict("this machine lacks blocks from before the last recovery", hint="sign on another machine")
        membership = self._history.after(head.number)
        if not (left := tuple(key for key in membership.validators if key not in lost)):
            raise Refused("no validator would be left", hint="restore one validator's directory from its backup")
        return ConsensusStart(left, tuple(sorted({*membership.removed, *lost})), head.number, head.block_hash)
