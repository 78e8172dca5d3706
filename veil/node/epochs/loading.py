"""Loads a key epoch: fetches and verifies the parts that the chain names, and adds this node's share if it has one.

Evaluation keys are tens of megabytes: only members of the committee fetch them, and keep them on disk.
A share is used by the journal that took it and by no other (:mod:`veil.node.epochs.share_ownership`): a member that lost its
journal works with the epoch's public parts, and abstains. So does a member that cannot open its share.
"""

import logging
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from veil.base.identity import Identity
from veil.base.types import ClusterId, Digest, Epoch, Secret
from veil.cluster.mesh.ports import Mesh
from veil.errors import ConfigInvalid, FheUnavailable, NotFound, StorageUnavailable, Unavailable, Untrusted, WireInvalid
from veil.model.store.journal import Journal
from veil.model.store.rows import EpochRow
from veil.model.wire.codec import sha256
from veil.model.wire.dealers import check_dealers, decode_epoch
from veil.model.wire.nodes import KeyEpoch
from veil.node.conditions.health import ConditionVerdict
from veil.node.epochs.evaluating import NOT_IN_COMMITTEE, MemberEvaluator
from veil.node.epochs.share_opening import open_share
from veil.node.epochs.share_ownership import ShareClaims, ShareOwner
from veil.secrecy.ceremony.publication import material_digests, material_of
from veil.secrecy.ceremony.sealing_keys import SealingKeys
from veil.secrecy.fhe.decryption.combiner import ThresholdCombiner
from veil.secrecy.fhe.decryption.decryptor import ThresholdDecryptor
from veil.secrecy.fhe.encoding import parse_encoding
from veil.secrecy.fhe.encryption import publickey
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.material import EpochMaterial
from veil.secrecy.fhe.ports import EngineChoice
from veil.secrecy.placement.ports import EpochParts

log = logging.getLogger(__name__)

EPOCH_FETCH_TIMEOUT_S = 5.0
KEYS_FETCH_TIMEOUT_S = 60.0

JOURNAL_LOST = ConditionVerdict(
    False,
    "JournalLost",
    (
        "this member abstains until the next key epoch: a different journal received its share, so this node "
        "does not know what it has already decrypted"
    ),
)


@dataclass(slots=True)
class LoadedEpoch:
    """Holds an epoch whose parts are all loaded. ``member`` is set only where this node evaluates and decrypts."""

    parts: EpochParts
    member: MemberEvaluator | None = None
    abstains: ConditionVerdict | None = None
    """Why a committee member has no share to use."""

    @property
    def verdict(self) -> ConditionVerdict:
        """Returns whether this node does its share of evaluating and decrypting."""
        if self.abstains is not None:
            return self.abstains
        return self.member.verdict if self.member is not None else NOT_IN_COMMITTEE

    async def keep_evaluating(self) -> bool:
        """Keeps the evaluator running, and returns whether ``parts`` have changed."""
        if self.member is None:
            return False
        await self.member.keep_running()
        if self.parts.evaluator is self.member.usable:
            return False
        self.parts = replace(self.parts, evaluator=self.member.usable)
        return True

    async def close(self) -> None:
        """Ends the evaluator. Everything else stays usable."""
        if self.member is not None:
            await self.member.close()
            self.parts = replace(self.parts, evaluator=None)
            self.member = None


class EpochLoader:
    """Makes :class:`LoadedEpoch` of what the chain names.

    ``on_claim`` is called when the node has a claim to a key share to publish.
    """

    # Many arguments: the node's parts, and three of its settings.
    def __init__(
        self,
        *,
        identity: Identity,
        cluster: ClusterId,
        mesh: Mesh,
        keys_directory: Path,
        journal: Journal,
        claims: ShareClaims,
        public_key_file: Path | None,
        evaluator_threads: int,
        evaluator_engine: EngineChoice,
        on_claim: Callable[[], None],
    ) -> None:
        self._identity = identity
        self._cluster = cluster
        self._mesh = mesh
        self._keys_directory = keys_directory
        self._sealing_keys = SealingKeys(keys_directory)
        self._journal = journal
        self._claims = claims
        self._public_key_file = public_key_file
        self._threads = evaluator_threads or None
        self._engine = evaluator_engine
        self._on_claim = on_claim

    async def load(self, row: EpochRow) -> LoadedEpoch:
        """Fetches and verifies the epoch that ``row`` names.

        Raises Unavailable for what cannot be had yet, Untrusted and ConfigInvalid for what is not what it should be.
        """
        epoch = _decode_description(await self._fetch(row.digest, EPOCH_FETCH_TIMEOUT_S), row)
        _check_description(epoch, row)
        check_dealers(self._cluster, epoch)
        parts = await self._load_public_parts(epoch)
        self._check_public_key(epoch)  # once the key is here, so that `veil key public` can write it
        if self._identity.peer_id not in epoch.committee:
            return LoadedEpoch(parts)
        share = await self._load_share(epoch)
        if isinstance(share, ConditionVerdict):
            return LoadedEpoch(parts, abstains=share)
        self._claim(Epoch(epoch.epoch))
        member = await self._make_evaluator(epoch)
        self._store_share(Epoch(epoch.epoch), share)
        encoding = parse_encoding(await self._fetch(Digest(epoch.encoding), KEYS_FETCH_TIMEOUT_S))
        parts = replace(parts, decryptor=ThresholdDecryptor(share, encoding.revision))
        await member.keep_running()
        return LoadedEpoch(replace(parts, evaluator=member.usable), member)

    async def _load_public_parts(self, epoch: KeyEpoch) -> EpochParts:
        """Fetches the two small blobs that every node needs, to encrypt and to read what a quorum has decrypted."""
        public_key, encoding = [
            await self._fetch(Digest(digest), KEYS_FETCH_TIMEOUT_S) for digest in (epoch.public_key, epoch.encoding)
        ]
        return EpochParts(
            key_epoch=epoch,
            encryptor=PublicKeyEncryptor(public_key, encoding),
            combiner=ThresholdCombiner(public_key, epoch.threshold),
        )

    async def _make_evaluator(self, epoch: KeyEpoch) -> MemberEvaluator:
        """Returns an evaluator that is not started yet. Its material is on this node's disk afterwards, for later restarts."""
        material = await self._fetch_material(epoch)
        if self._claims.owner_of(Epoch(epoch.epoch)) is not ShareOwner.OURS:
            raise FheUnavailable(
                f"the registry does not name this node's journal for its share of epoch {epoch.epoch} yet",
                hint="the node publishes it by itself; the operator's account needs funds for the transaction",
            )
        read_again = partial(self._fetch_material, epoch)
        directory = self._keys_directory
        return MemberEvaluator(
            ChildEvaluator(material, read_again=read_again, keys_directory=directory, threads=self._threads, engine=self._engine)
        )

    async def _fetch_material(self, epoch: KeyEpoch) -> EpochMaterial:
        blobs = {digest: await self._fetch(digest, KEYS_FETCH_TIMEOUT_S) for digest in material_digests(epoch)}
        return material_of(epoch, blobs)

    def _claim(self, epoch: Epoch) -> None:
        """Claims the share for this journal, if no journal has it.

        Call it only for a share that opens, because administrators count these claims before they activate an epoch. The claim is
        published while the large blobs are fetched.
        """
        if self._claims.owner_of(epoch) is ShareOwner.NOBODYS:
            self._claims.claim(epoch)
            self._on_claim()

    async def _fetch(self, digest: Digest, deadline_s: float) -> bytes:
        try:
            return await self._mesh.get(digest, deadline_s=deadline_s)
        except (NotFound, Unavailable) as error:
            raise FheUnavailable(f"the key epoch's blob {digest.hex()[:16]} cannot be fetched: {error.message}") from error

    def _check_public_key(self, epoch: KeyEpoch) -> None:
        """Raises Untrusted if the operator has a file of public keys that lacks the epoch's, ConfigInvalid if it is unreadable.

        The file has one key after another, so that it can hold those of a rotation.
        """
        path = self._public_key_file
        if path is None:
            return
        try:
            content = path.read_bytes()
        except OSError as error:
            raise ConfigInvalid(
                f"VEIL_ZAMA_PUBLICKEY_FILE: {path} cannot be read: {error.strerror}; `veil key public {path}` writes it",
                hint="unset it to use the key that the chain names",
            ) from error
        if epoch.public_key not in set(map(sha256, publickey.split(content))):
            raise Untrusted(
                (
                    f"VEIL_ZAMA_PUBLICKEY_FILE: {path} does not have the public key of epoch {epoch.epoch}; `veil key "
                    f"public {path}` writes it again"
                ),
                hint="unset it to use the key that the chain names",
            )

    async def _load_share(self, epoch: KeyEpoch) -> Secret | ConditionVerdict:
        """Returns this member's share, from its journal or from its blob, or else the reason why it abstains."""
        owner = self._claims.owner_of(Epoch(epoch.epoch))
        if owner is ShareOwner.ANOTHERS:
            return JOURNAL_LOST
        if (stored := self._journal.shares.get(Epoch(epoch.epoch))) is not None:
            return stored
        if owner is ShareOwner.UNKNOWN:  # a lost journal must not be taken for a lost sealing key
            raise FheUnavailable(f"this node has not read yet which journal has its share of epoch {epoch.epoch}")
        sealed = await self._fetch(Digest(epoch.shares[epoch.committee.index(self._identity.peer_id)]), KEYS_FETCH_TIMEOUT_S)
        key = publickey.PublicKey.from_bytes(await self._fetch(Digest(epoch.public_key), KEYS_FETCH_TIMEOUT_S))
        return open_share(epoch, key.name, sealed, identity=self._identity, sealing_keys=self._sealing_keys)

    def _store_share(self, epoch: Epoch, share: Secret) -> None:
        """Stores the share in the journal, and only then deletes its one-time key. So a crash leaves at least one."""
        if epoch not in self._journal.shares.epochs():
            self._journal.shares.put(epoch, share)
        try:
            self._sealing_keys.forget(epoch)
        except StorageUnavailable as error:  # the member can work; SpentSealingKeys tries again, and shows the failure
            log.warning("%s", error.message)


def _decode_description(content: bytes, row: EpochRow) -> KeyEpoch:
    """Decodes an epoch. Raises Untrusted for an unknown format, which is usually a later release's."""
    try:
        return decode_epoch(content)
    except WireInvalid as error:
        raise Untrusted(
            f"epoch {row.epoch} has a format that this version of Veil does not know, update it: {error.message}"
        ) from error


def _check_description(epoch: KeyEpoch, row: EpochRow) -> None:
    if epoch.epoch != row.epoch or len(epoch.shares) != len(epoch.committee):
        raise Untrusted(
            f"what the chain names as epoch {row.epoch} is another epoch, or does not have one share for each member",
            hint="have a vote or an administrator publish a new epoch",
        )
    if epoch.mode == "designated" and (len(epoch.committee), epoch.threshold) != (1, 1):
        raise Untrusted(
            f"epoch {epoch.epoch} is marked as designated but has {len(epoch.committee)} members",
            hint="have a vote or an administrator publish a new epoch",
        )
