"""Holds the key ceremony of a development cluster. Its first nodes are the committee, a majority of which decrypts."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from veil.base.types import Digest, Epoch, PeerId
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.records import EpochDigests
from veil.cluster.mesh.blobs import BlobStore
from veil.model.wire.codec import digest
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.policy import NEW_CLUSTER
from veil.secrecy.ceremony.keyplan import KeyPlan
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.ceremony.sealing_keys import SealingKeys
from veil.secrecy.fhe.circuits.spec import Parameters
from veil.secrecy.fhe.keys.ceremony import hold_ceremony

FIRST_EPOCH = Epoch(1)
COMMITTEE_MAX = 5
"""Every member checks every node's pads, and four of five evaluate each decision on the same cores."""

SIZES = (4, 8, 16)
"""The numbers of candidates that circuits can have. The number of nodes picks the largest, with room for some that join."""


@dataclass(frozen=True, slots=True)
class DevEpoch:
    """Holds an epoch to publish. ``blobs`` has the shares, sealed to their members. The secret key is gone."""

    epoch: KeyEpoch
    blobs: dict[Digest, bytes]


def sizes_for(nodes: int) -> tuple[int, ...]:
    """Returns the sizes up to the first that holds all ``nodes``; all sizes if none does."""
    return tuple(size for index, size in enumerate(SIZES) if index == 0 or SIZES[index - 1] < nodes)


def plan_for(nodes: int, parameters: Parameters = "plain") -> KeyPlan:
    """Returns the plan for so many nodes. ``plain`` is for development, as the epoch itself says."""
    members = min(nodes, COMMITTEE_MAX)
    return KeyPlan(members=members, threshold=members // 2 + 1, parameters=parameters, candidates=sizes_for(nodes))


async def run_dev_ceremony(directories: Mapping[PeerId, Path], plan: KeyPlan | None = None) -> DevEpoch:
    """Deals keys to the first nodes. Each of them gets a one-time key in its directory, as from `veil key classes`."""
    plan = (plan or plan_for(len(directories))).for_cluster(NEW_CLUSTER.least_version)
    committee = list(directories)[: plan.members]
    result = await hold_ceremony(
        FIRST_EPOCH,
        committee,
        threshold=plan.threshold,
        circuits=plan.circuits,
        parameters=plan.parameters,
        encoding=plan.encoding,
        one_time_keys={peer: SealingKeys(directories[peer]).make(FIRST_EPOCH) for peer in committee},
    )
    epoch, blobs = publication(result, committee)
    return DevEpoch(epoch, blobs)


async def publish_epoch(dealt: DevEpoch, admin: RegistryChain, *, blobs: Path) -> None:
    """Stores the blobs with the first node, from which the others fetch them. Then it puts the digest on the chain."""
    store = BlobStore(blobs)
    for content in dealt.blobs.values():
        store.put(content)
    await admin.publish_epoch(Epoch(dealt.epoch.epoch), digest(dealt.epoch), EpochDigests.of(dealt.epoch))
