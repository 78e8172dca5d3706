"""Lists each feature that older nodes lack, with the first release that has it.

Code checks a feature by its name. It checks the cluster's least version (:func:`veil.model.wire.policy.least_version_in`) where
all nodes have to agree. Every running peer has the features up to OLDEST_PEER. So code checks one member's release
(:func:`veil.model.wire.presence.knows`) only for later ones, or where a member that is off must not count as updated.
"""

import re
from dataclasses import dataclass

Release = tuple[int, int, int]
"""Holds a version of Veil as numbers that can be compared."""

ANY_VERSION: Release = (0, 0, 0)

OLDEST_PEER: Release = (0, 9, 0)
"""Nodes run beside the release before theirs, and beside no older one. The least version and stored data can be of any age."""


def release_of(version: str) -> Release:
    """Returns ``version`` without what follows its three numbers; zeros for one that has none."""
    match = re.match(r"(\d+)\.(\d+)\.(\d+)", version)
    return (int(match[1]), int(match[2]), int(match[3])) if match else ANY_VERSION


def version_text(release: Release) -> str:
    """Returns the version as users write it."""
    return ".".join(map(str, release))


@dataclass(frozen=True, slots=True)
class ReleaseFeature:
    """Stands for something that nodes can do from the release ``since`` on."""

    since: Release

    @property
    def version(self) -> str:
        """Returns that release as users write it."""
        return version_text(self.since)

    def is_in(self, release: tuple[int, ...]) -> bool:
        """True if nodes of ``release`` have the feature."""
        return release >= self.since


LEAST_VERSION = ReleaseFeature((0, 3, 0))  # the policy names a least version, from which newer rules bind
DRAWS = ReleaseFeature((0, 3, 0))  # a round's candidates are drawn

EXTENSIBLE_FORMS = ReleaseFeature((0, 4, 0))  # of envelopes, resources, node infos and the policy
ORGANISATIONS = ReleaseFeature((0, 4, 0))  # majorities and allowances count organisations

SEALED_MARKS = ReleaseFeature((0, 5, 0))  # each candidate opens its own mark

BACKUPS = ReleaseFeature((0, 6, 0))
PLACEMENT_RULES = ReleaseFeature((0, 6, 0))  # together, apart, node affinities, architectures and datasets
SIGNED_IMAGES = ReleaseFeature((0, 6, 0))

JOINT_EPOCHS = ReleaseFeature((0, 7, 0))  # key epochs of several dealers

CLAIM_OBJECTS = ReleaseFeature((0, 8, 0))  # the claims of a StatefulSet are objects of their own
FIRST_HAND = ReleaseFeature((0, 8, 0))  # a node gives a secret, or stops a replica, only on facts that it has seen itself
KEY_RENEWAL = ReleaseFeature((0, 8, 0))  # nodes read every epoch that a renewal makes
NAMED_ORGANISATIONS = ReleaseFeature((0, 8, 0))  # a workload names the organisations that may run it
NAMESPACE_LIVES = ReleaseFeature((0, 8, 0))  # a namespace is told apart from a deleted one of its name
NOTICES = ReleaseFeature((0, 8, 0))  # a weaker limit waits
OWN_CIRCUITS = ReleaseFeature((0, 8, 0))  # evaluators run their release's circuits, and need no compiled code in an epoch
POD_ADDRESSES = ReleaseFeature((0, 8, 0))  # each node has a block of the Pod network
ROUND_ADMISSION = ReleaseFeature((0, 8, 0))  # the committee admits a round before it opens
SINGLE_RUNS = ReleaseFeature((0, 8, 0))  # the committee remembers who held a replica that runs at most once
SHARED_METADATA = ReleaseFeature((0, 8, 0))  # home nodes share annotations, and honour finalizers and owner references
SLICED_DRAWS = ReleaseFeature((0, 8, 0))  # successive draws ask every node
TAKEOVERS = ReleaseFeature((0, 8, 0))
TASK_POOLS = ReleaseFeature((0, 8, 0))  # a replica can be a slot for tasks
TWIN_EPOCHS = ReleaseFeature((0, 8, 0))  # key epochs that three dealers made in pairs
UPLINKS = ReleaseFeature((0, 8, 0))  # an Instance has an address in another network

BARRED_VALIDATORS = ReleaseFeature((0, 9, 0))  # a block of the members' chain bars an organisation from validating
RARE_BLOCKS = ReleaseFeature((0, 9, 0))  # an idle members' chain rests for minutes
CENTRED_EPOCHS = ReleaseFeature((0, 9, 0))  # key epochs of revision 2
CHECKPOINTS = ReleaseFeature((0, 9, 0))  # an invitation and its six words name a block of the members' chain
ENDORSEMENTS = ReleaseFeature((0, 9, 0))  # a claim to a replica needs the committee's signatures
EVERY_NODE_WORK = ReleaseFeature((0, 9, 0))  # work that ends runs once on each node
ORGANISATION_LABELS = ReleaseFeature((0, 9, 0))  # each node has its organisation as a label
POD_RULES = ReleaseFeature((0, 9, 0))  # a template has Kubernetes' names, variables and shared namespaces
GPU_WISHES = ReleaseFeature((0, 9, 0))  # a workload names the vendor, model and memory of its GPUs
HIDDEN_NAMES = ReleaseFeature((0, 9, 0))  # the chain has the objects of a new namespace under aliases
HOME_IMAGES = ReleaseFeature((0, 9, 0))  # a holder fetches a namespace's loaded images from its home nodes
SMALL_MEMBERS = ReleaseFeature((0, 9, 0))  # a node can be small: it does no work for the cluster
STANDBY_CHANNEL = ReleaseFeature((0, 9, 0))  # nodes use the state channel only while the chain stands
SEALED_BY_DEFAULT = ReleaseFeature((0, 9, 0))  # the policy can make new Workloads confidential

ONE_WRITER = ReleaseFeature((0, 10, 0))  # during a standstill one machine of its owner writes a namespace
DIVIDED_POWER = ReleaseFeature((0, 10, 0))  # up to three machines of an organisation validate, and share its power
OWN_CHAIN_KEYS = ReleaseFeature((0, 10, 0))  # CometBFT connects with a key of its own, and does not get the peer key
RESTRICTIONS = ReleaseFeature((0, 10, 0))  # an owner narrows a Namespace's lists while the chain stands
WORK_AT_HOME = ReleaseFeature((0, 10, 0))  # the owner's nodes get offers without a round, and keys from home nodes


def least_version_hint(version: str) -> str:
    """Returns the next step for a user who needs a feature of ``version``."""
    return f"once all nodes are updated, run `veil policy set --least-version {version}`, by a vote or as an administrator"
