"""Every reason in plain words: which class of reason it is, what it means, what to do. No text here has a figure in it.

One table for `veil why`. The reasons themselves are given by placement, by the agent and by the rollout; a test compares this
table with them and with docs/reference/conditions.md, so that no reason is left without words.
"""

from enum import StrEnum
from typing import NamedTuple

from veil.cli.diagnosis.site_explanations import SITES


class Cause(StrEnum):
    """The class of a reason: what kind of thing has to change."""

    NO_CANDIDATE = "no-candidate"
    LEAVE_NEEDED = "leave-needed"
    NONE_FITS = "none-fits"
    BUDGET_SPENT = "budget-spent"
    COMMITTEE_BUSY = "committee-busy"
    QUORUM_MISSING = "quorum-missing"
    EPOCH_ROTATING = "epoch-rotating"
    KEYS_MISSING = "keys-missing"
    DECRYPTION_UNCHECKED = "decryption-unchecked"
    DECRYPTION_DISPUTED = "decryption-disputed"
    CHAIN_NOT_FINAL = "chain-not-final"
    IN_PROGRESS = "in-progress"
    NODE_LOST = "node-lost"
    DECLINED = "declined"
    WITHHELD = "withheld"
    IMAGE = "image"
    CONTAINER = "container"
    RUNTIME = "runtime"
    SERVICE = "service"
    REPOSITORY = "repository"
    COMMIT = "commit"
    CONFIRMATION = "confirmation"
    ENDING = "ending"
    WELL = "well"
    SITE = "site"
    UNKNOWN = "unknown"


class Explanation(NamedTuple):
    """What a reason says: ``meaning`` is a fact, ``todo`` what the reader can do next."""

    cause: Cause
    meaning: str
    todo: str


_WAIT = "Nothing: wait."
_DOCTOR = "Run `veil doctor` on the nodes of the committee: it says which part is missing and what to do."
_LOG = "See `veil logs INSTANCE`, correct the workload, apply it again."

_PLACING: dict[str, tuple[Cause, str, str]] = {
    "NoNodeFits": (
        Cause.NONE_FITS,
        "No candidate has room for it, or what it asks of its machine: a free port, a directory, an NFS mount, its network.",
        "Ask for less, or add a node. It is tried again by itself, with growing pauses, because each try costs decryptions.",
    ),
    "DataStays": (
        Cause.NONE_FITS,
        "Only the node that has its data can run it, and that one is away or has no room.",
        "Start that node again, or make room on it. To begin anew without the data, delete the workload, or the "
        "PersistentVolumeClaim that it names, and apply that again.",
    ),
    "CapacityShort": (
        Cause.NONE_FITS,
        "The chosen nodes found that their exact free capacity is short, and declined.",
        "Nothing: another round is opened without them. If it stays so, ask for less, or add a node.",
    ),
    "EarlierRelease": (
        Cause.RUNTIME,
        "Members that run an earlier release of Veil take part in placing it, and do not know all of its fields.",
        "Update these nodes, or cordon them until then: `veil node cordon`.",
    ),
    "NoCandidates": (
        Cause.NO_CANDIDATE,
        "No Active node has the labels of the workload's nodeSelector (vouched for, where it asks that) and only taints that it "
        "tolerates, or all are left out.",
        "Compare nodeSelector and tolerations with `veil get nodes -o json`; change them, or label, untaint or uncordon a node.",
    ),
    "BudgetExhausted": (
        Cause.BUDGET_SPENT,
        "The decryptions that the key epoch allows, in all or with those candidates, are used up: each tells something.",
        "Publish a new key epoch (`veil key`); placement goes on with it by itself.",
    ),
    "NamespaceLimit": (
        Cause.BUDGET_SPENT,
        "The decisions that the registry allows the workload's namespace in this key epoch are used up.",
        "Ask an administrator for a higher limit (`veil policy limit`), or wait for the next key epoch. It is tried again then.",
    ),
    "HourlyLimit": (
        Cause.BUDGET_SPENT,
        "Other organisations' nodes are asked about a bounded number of a namespace's replicas, because each answer tells "
        "something of them. What is not used of an hour's adds up for a week; this namespace has used all of it.",
        "Wait: it is tried again by itself. If it needs more for good, an administrator of the registry gives the namespace's "
        "owner leave (`veil role grant ASK_FREELY ACCOUNT`), or all namespaces a higher number (`veil policy set`).",
    ),
    "FewCandidates": (
        Cause.LEAVE_NEEDED,
        "Its nodeSelector or vouchedLabels leave few nodes of other organisations. Placing it would tell what these have free.",
        "Select more nodes, or ask for leave: a node's operator gives it by a label, the registry by a role. Nodes of the "
        "namespace's own owner need none.",
    ),
    "QuorumMissing": (
        Cause.QUORUM_MISSING,
        "Too few members of the committee answer to decrypt a decision.",
        "Bring committee members back. " + _DOCTOR,
    ),
    "CommitteeBusy": (
        Cause.COMMITTEE_BUSY,
        "The committee has more placements to decide than it can at once. Nothing is wrong with the workload.",
        "Wait: coordinators and namespaces take turns. If it stays so, give the committee's machines more processor time.",
    ),
    "StorageUnavailable": (
        Cause.RUNTIME,
        "The disk of a node that has a part in placing it takes no writes.",
        "See with `veil doctor` which node's disk is full, and free it. It is tried again by itself.",
    ),
    "DemandNotInEpoch": (
        Cause.EPOCH_ROTATING,
        "The keys were rotated, and the workload's demand is not encrypted for the new key epoch yet.",
        "Wait: a home node of the namespace does it by itself. If it stays so, start one of the namespace's home nodes.",
    ),
    "DemandNotProven": (
        Cause.KEYS_MISSING,
        "A committee member does not find proven that the workload's demand is a sound ciphertext, and decides nothing on it.",
        "Apply the workload again at a home node that is up to date. If it stays so, that node's program is not Veil's own.",
    ),
    "EpochMissing": (
        Cause.KEYS_MISSING,
        "The cluster has no key epoch that the coordinator can use.",
        "Hold a key ceremony (`veil key`), or see with `veil doctor` which part of the epoch is missing.",
    ),
    "FheUnavailable": (
        Cause.KEYS_MISSING,
        "An evaluator, or a part of the keys that it needs, is missing on the committee.",
        _DOCTOR,
    ),
    "PolicyUnreadable": (
        Cause.KEYS_MISSING,
        "The coordinator does not understand the cluster's policy, which says which circuits placement uses.",
        "Update veil on the coordinator, or have an administrator set the policy again.",
    ),
    "DecryptionUnchecked": (
        Cause.DECRYPTION_UNCHECKED,
        "Only as many committee members answered as a decryption needs, so a wrong partial could not have been noticed.",
        "Bring the other committee members back before the next placement; where one has left for good, make new keys without it "
        "(`veil doctor` names it). `veil audit INSTANCE` checks all but the decryption.",
    ),
    "DecryptionDisputed": (
        Cause.DECRYPTION_DISPUTED,
        "The committee's partial decryptions contradict each other, so a member gave a wrong one. Nothing was placed by them.",
        "See the coordinator's log for who was asked. Where the committee is too small to name the liar, hold a new key "
        "ceremony with another committee.",
    ),
    "Placing": (Cause.IN_PROGRESS, "A placement round is open, or it waits for its turn.", _WAIT),
    "Appending": (Cause.IN_PROGRESS, "A node has accepted it; the leaf is being appended to the placement log on chain.", _WAIT),
    "Listening": (
        Cause.IN_PROGRESS,
        "A new coordinator listens for one lease before it places what another node may hold.",
        _WAIT,
    ),
    "NodeLost": (Cause.NODE_LOST, "The node that held it is not heard any more.", "Wait: it is placed again by itself."),
    "InstancesMissing": (
        Cause.IN_PROGRESS,
        "The workload's controller has not made its instances yet, or this node has not heard of them.",
        "Wait. If it stays so, see ControllersRunning in `veil doctor`, and ask a home node of the namespace.",
    ),
    "Withheld": (
        Cause.WITHHELD,
        "How it fares is told to home nodes of its namespace, and to nodes whose operator may view it. This node is neither, or "
        "no home node has answered it yet. The workload itself may be well.",
        "Ask a home node, or have the namespace's owner let this node's operator view it: "
        "`veil rights grant NAMESPACE ACCOUNT view`.",
    ),
}

_DECLINED: dict[str, tuple[Cause, str, str]] = {
    "KeyUnavailable": (
        Cause.QUORUM_MISSING,
        "The chosen node did not get enough shares of the key to the exact resources in time.",
        "Bring committee members back. " + _DOCTOR,
    ),
    "AlreadyBound": (Cause.DECLINED, "The chosen node holds this replica already.", _WAIT),
    "Stale": (Cause.DECLINED, "The round was opened before something that changed its grounds.", _WAIT),
    "Released": (Cause.ENDING, "The node that held the replica has let it go.", _WAIT),
}

_WITHHELD: dict[str, tuple[str, str]] = {
    "CircuitUnknown": ("The round names a circuit that the key epoch does not register.", _DOCTOR),
    "EpochDiffers": ("Coordinator and committee member work with different key epochs; one of them is behind.", _DOCTOR),
    "NotCoordinator": ("Whoever opened the round is not among the first ranks of the shard in this term.", _WAIT),
    "RoundExpired": ("The round was over before it was asked for.", "Compare the clocks of the nodes with `veil doctor`."),
    "RoundSpent": ("The round was used for another decryption before.", _WAIT),
    "CandidatesWrong": ("The list of candidates is not the one that the chain gives.", _WAIT),
    "CandidateOmitted": (
        "The coordinator left out a node that is eligible.",
        "Wait; remove a coordinator that keeps doing it.",
    ),
    "ExclusionUnfounded": (
        "The coordinator left out a node for a reason that a committee member knows to be wrong.",
        "Wait: the node is asked in the next round; remove a coordinator that keeps doing it.",
    ),
    "FormOutdated": (
        "The coordinator opened a round as earlier releases do, and the cluster's policy wants a later one.",
        "Update that node: `veil get nodes` shows which version each one runs.",
    ),
    "Gone": ("A node was left out of the round because it does not answer.", _DOCTOR),
    "Refused": ("A node was left out of the round because it had just refused the replica.", _WAIT),
    "CommitsWrong": ("The commitments do not belong to the round.", _WAIT),
    "CiphertextReused": ("A candidate sent telemetry that was used before.", "Wait: the next round leaves that candidate out."),
    "TelemetryMissing": ("A candidate committed to telemetry and did not deliver it.", _WAIT),
    "MembersWrong": ("The set of committee members that was asked is no quorum.", _WAIT),
    "EvaluationDiffers": ("Committee members evaluated the same inputs to different ciphertexts.", _DOCTOR),
    "NoShare": ("The node that was asked holds no share of the epoch's key.", _DOCTOR),
}

_NOT_FINAL: dict[str, tuple[str, str]] = {
    "NotAnchored": ("The chain, as a committee member has read it, does not have this generation of the workload.", _WAIT),
    "DemandNotAnchored": ("The chain, as a committee member has read it, does not have the demand of this key epoch.", _WAIT),
    "WaitingForHolder": (
        "It moves away from a node that is drained. Its new node is ready, and waits until the old one has stopped it.",
        "Wait for its grace period. If it stays so, look at the old node: `veil get nodes`.",
    ),
    "WaitingForFinality": (
        "It is placed. Its block is not as final yet as VEIL_FINALITY asks for, so that a reorganisation cannot undo it.",
        "Wait: on Ethereum and on rollups that takes a quarter of an hour or more. Where the chain has no such blocks "
        "`veil doctor` says so: then set VEIL_FINALITY=latest on all nodes.",
    ),
}

_RUNNING: dict[str, tuple[Cause, str, str]] = {
    "Starting": (Cause.IN_PROGRESS, "It is placed, and on its way.", _WAIT),
    "ContainerCreating": (Cause.IN_PROGRESS, "Its container is being made.", _WAIT),
    "PullingImage": (Cause.IMAGE, "Its image is being fetched.", _WAIT),
    "Initializing": (Cause.IN_PROGRESS, "An init container runs; the containers are started when the last has succeeded.", _WAIT),
    "NotStarted": (Cause.CONTAINER, "Its container runs, and its startup probe has not succeeded yet.", _LOG),
    "NotReady": (Cause.CONTAINER, "Its container runs, and its readiness probe does not succeed.", _LOG),
    "Unhealthy": (Cause.CONTAINER, "Its startup or liveness probe failed, so its container is being stopped.", _LOG),
    "ImageNotAllowed": (
        Cause.IMAGE,
        "The registry allows some images only, and not this one, or says that its name stands for another manifest.",
        "Name an image that is allowed, or ask an administrator: `veil policy allow-image`, `veil policy pin-image`.",
    ),
    "ImageListMissing": (
        Cause.IMAGE,
        "The registry allows some images only, and its node has not found their list with any other yet.",
        "Wait. If it stays so, start the node where `veil policy allow-image` was run.",
    ),
    "ImagePullBackOff": (
        Cause.IMAGE,
        "Its image cannot be fetched; it is tried again with growing pauses.",
        "The message has the registry's answer: check the image's name, and that the node reaches the registry.",
    ),
    "ObjectMissing": (
        Cause.IN_PROGRESS,
        "It names a ConfigMap, Secret or PersistentVolumeClaim that is not in its namespace.",
        "Apply that: the workload then goes on by itself.",
    ),
    "WaitingForClaim": (
        Cause.IN_PROGRESS,
        "The chain does not say yet that the PersistentVolumeClaims which it names are on its node.",
        _WAIT,
    ),
    "WaitingForCoordinator": (
        Cause.NODE_LOST,
        "Its node was away or is cut off, so another node may run it by now. A coordinator has to say that none does.",
        "Wait. If it stays so, see with `veil doctor` on its node whether that reaches the other members.",
    ),
    "WaitingForKey": (
        Cause.QUORUM_MISSING,
        "It is placed; the key of its confidential template has not come from enough committee members yet.",
        "Wait. If it stays so, bring committee members back.",
    ),
    "CrashLoopBackOff": (Cause.CONTAINER, "Its container ends again and again; it is restarted with growing pauses.", _LOG),
    "Restarting": (Cause.CONTAINER, "Its container ended and is being started again.", _LOG),
    "Error": (Cause.CONTAINER, "Its container ended with an error.", _LOG),
    "ReplicaFailed": (Cause.CONTAINER, "A replica has ended for good with an error.", _LOG),
    "PodFailurePolicy": (Cause.CONTAINER, "Its container has failed in a way that its podFailurePolicy calls final.", _LOG),
    "BackoffLimitExceeded": (Cause.CONTAINER, "Its container has failed as often as its backoffLimit allows.", _LOG),
    "DeadlineExceeded": (
        Cause.CONTAINER,
        "It took longer than its activeDeadlineSeconds, and was ended.",
        "Read its log. Apply it again with more time if it needs that.",
    ),
    "ContainerError": (
        Cause.CONTAINER,
        "The container runtime refused to make or start it.",
        "The message has the runtime's words; correct the template, apply it again.",
    ),
    "GpuUnavailable": (
        Cause.CONTAINER,
        "It asks for GPUs, and its node cannot give them: they are in use by something else, or the driver or its device nodes "
        "are missing. The message says which.",
        "See `veil doctor` and nvidia-smi on the node. It is tried again with growing pauses.",
    ),
    "Evicted": (
        Cause.CONTAINER,
        "It held more of its node's disk than it may, or most over its request when the disk ran short, so it was ended and "
        "what it had there is gone. The message says which part held too much.",
        "Ask for more ephemeral-storage or a larger sizeLimit, write less, or keep data elsewhere. Unless its restartPolicy is "
        "Never it begins anew after a pause.",
    ),
    "DiskPressure": (
        Cause.CONTAINER,
        "The disk of its node was full when its container was to be made or started; it is tried again with growing pauses.",
        "Free disk on that node.",
    ),
    "VolumeUnavailable": (
        Cause.CONTAINER,
        "One of its volumes cannot be had on its node; the message says which.",
        "Have the node's operator list the path in VEIL_HOST_PATHS (of an NFS server: in VEIL_NFS_MOUNTS), or use a "
        "PersistentVolumeClaim.",
    ),
    "RuntimeClassUnavailable": (
        Cause.CONTAINER,
        "It asks for a runtime class that its node does not offer any more.",
        "Ask the node's operator (`veil get instances` names the node) to have it in VEIL_RUNTIMES, or drain that node.",
    ),
    "HostForbidden": (
        Cause.CONTAINER,
        "It wants to see its node's processes (hostPID) or to share their memory (hostIPC), and that node's operator gives it to "
        "no other account.",
        "Select nodes that give it, by their labels veil.dev/host-pid and veil.dev/host-ipc, or ask the operator of the node for "
        "VEIL_HOST_PID or VEIL_HOST_IPC.",
    ),
    "NetworkForbidden": (
        Cause.CONTAINER,
        "It wants a port of its node, or the node's own network, and that node's operator gives it to no other account.",
        "Select nodes that give it, by their labels (docs/how-to/publish-a-port.md), or ask the operator of the node: "
        "`veil get instances` names it.",
    ),
    "NetworkUnavailable": (
        Cause.CONTAINER,
        "Its network cannot be made on its node: CNI plugins or nftables are missing or failed; the message says which.",
        "Have the node's operator install containernetworking-plugins and nftables.",
    ),
    "PortTaken": (
        Cause.CONTAINER,
        "A port that it publishes is another instance's on its node.",
        "Use another hostPort, or antiAffinity, so that replicas go to different nodes. A rollout goes on by itself.",
    ),
    "CopiesMissing": (
        Cause.NODE_LOST,
        "Fewer members than there should be keep its parts: were they lost, nobody could place it again.",
        "Bring members back, or add some: the copies are made by themselves.",
    ),
    "InvalidTemplate": (Cause.CONTAINER, "Its template cannot be run.", "Correct the template, apply it again."),
    "ContainerLost": (
        Cause.CONTAINER,
        "Its container is gone and its end was not seen, for example after the machine was restarted.",
        "Nothing: it is started again if its restartPolicy says so.",
    ),
    "RuntimeUnavailable": (
        Cause.RUNTIME,
        "The container runtime of its node does not answer.",
        "Start containerd on that node; see RuntimeReady in `veil doctor` there.",
    ),
}

_AGAIN = "Nothing: it is tried again with growing pauses. `veil gitops reconcile NAME` tries at once."
_CORRECT = "Correct it in the repository and push: the next commit is taken by itself."

_FOLLOWING: dict[str, tuple[Cause, str, str]] = {
    "Progressing": (Cause.IN_PROGRESS, "A commit is being applied.", _WAIT),
    "Suspended": (
        Cause.IN_PROGRESS,
        "It is suspended: nothing is fetched, applied, corrected or removed, and what runs goes on.",
        "Run `veil gitops resume NAME` when it is to go on.",
    ),
    "BeingDeleted": (
        Cause.IN_PROGRESS,
        "It is being deleted, and its deletionPolicy is Delete: it stays until the controller of a home node has removed what "
        "was applied from it.",
        "Wait until a home node of its namespace runs. To leave what was applied as it is, take the finalizer away: "
        """`kubectl patch gitsource NAME --type merge -p '{"metadata":{"finalizers":null}}'`.""",
    ),
    "Drifted": (
        Cause.COMMIT,
        "Objects differ from the commit, and its driftPolicy is Report. The message names them.",
        "Set them back, or change the repository, or set driftPolicy to Correct.",
    ),
    "GitUnavailable": (Cause.REPOSITORY, "The repository's server cannot be reached, or broke off.", _AGAIN),
    "FetchTimeout": (
        Cause.REPOSITORY,
        "The repository's server gave no answer in time, or not all of it.",
        "Nothing: it is tried again with growing pauses. If it stays so, set a longer spec.timeout.",
    ),
    "RepositoryNotFound": (
        Cause.REPOSITORY,
        "The server has no such repository, or does not show it to these credentials.",
        "Check spec.url, and what the account may read.",
    ),
    "RefNotFound": (
        Cause.REPOSITORY,
        "The repository has no such branch, tag or version; the message names some that it has. What runs goes on.",
        "Correct spec.ref, or push the branch again: it is found by itself.",
    ),
    "CommitGone": (Cause.REPOSITORY, "The branch moved while it was read, and the commit before is not to be had.", _AGAIN),
    "AuthenticationFailed": (
        Cause.REPOSITORY,
        "The server does not take the credentials, or wants some; a token may have ended.",
        "Apply the GitSource with new spec.credentials: they are used from the next sync on.",
    ),
    "CertificateUntrusted": (
        Cause.REPOSITORY,
        "The server's certificate is not by an authority that is trusted, or it is for another name.",
        "Put the authority's certificate into spec.credentials.ca, or correct spec.url.",
    ),
    "HostKeyUnknown": (
        Cause.REPOSITORY,
        "No key of this ssh server is known, so it could be anybody's.",
        "Put the server's keys into spec.credentials.knownHosts: ssh-keyscan shows them, its operator confirms them.",
    ),
    "HostKeyChanged": (
        Cause.REPOSITORY,
        "The ssh server has another key than the known ones: its operator changed it, or it is another server.",
        "Ask its operator. If it was changed, put the new key into spec.credentials.knownHosts.",
    ),
    "ManifestInvalid": (
        Cause.COMMIT,
        "Something in the commit cannot be read or is refused, so nothing of it was applied or removed. The message has the file "
        "and the line.",
        _CORRECT,
    ),
    "LimitExceeded": (
        Cause.COMMIT,
        "The commit has more than is taken; the message names the limit.",
        "Follow the repository by several GitSources, each with a path of its own, or make it smaller.",
    ),
    "SignatureRefused": (
        Cause.COMMIT,
        "The commit or tag is not signed by one of the keys in spec.verify.keys.",
        "Sign it and push again, or add the key if its owner may decide what runs.",
    ),
    "PruneNeedsConfirmation": (
        Cause.CONFIRMATION,
        "The commit would remove all, or most, of what was applied, so nothing of it was done. The message names the objects.",
        "If that is meant, run `veil gitops reconcile NAME --prune`. Otherwise put the files back and push.",
    ),
    "RewriteNeedsConfirmation": (
        Cause.CONFIRMATION,
        "The branch or tag no longer continues the commit that runs, or a range has an older version now. An old signature stays "
        "valid, so an old commit could come back.",
        "If that is meant, run `veil gitops reconcile NAME --prune`. Otherwise push what continues it.",
    ),
    "Forbidden": (
        Cause.REPOSITORY,
        "The operator of the home node that acts lets no GitSource read from there. The message has the setting.",
        "Ask that operator to set it and to start the node again, or use a public server.",
    ),
    "ApplyFailed": (
        Cause.COMMIT,
        "Some objects of the commit could not be written; the message says which and why.",
        "Nothing: the next sync goes on with them. If it stays so, correct what the message names.",
    ),
    "RemovalFailed": (
        Cause.COMMIT,
        "Some objects that are not in the repository any more are still there; the message says which and why.",
        "Nothing: the next sync goes on with them.",
    ),
    "RemovalWaits": (
        Cause.COMMIT,
        "Another GitSource may describe what is to be removed, and its newest commit cannot be read.",
        "Repair or suspend the GitSource that the message names.",
    ),
}
"""Of a GitSource."""

_HELD: dict[str, tuple[Cause, str, str]] = {
    "MinimumReplicasUnavailable": (
        Cause.IN_PROGRESS,
        "Too few of its replicas are ready, as kubectl calls it.",
        "Look at the replicas: `veil get instances`, and `veil why` of one that is not ready.",
    ),
    "Paused": (
        Cause.IN_PROGRESS,
        "It is paused (spec.paused), so that nothing new of it is started.",
        "Resume it: `kubectl rollout resume deployment/NAME`, or take spec.paused out of the manifest.",
    ),
}

_REACHED: dict[str, tuple[Cause, str, str]] = {
    "NoneReady": (
        Cause.CONTAINER,
        "Nobody is ready behind its name: connections wait for a while, and are reset then.",
        "See `veil why workload/NAME` of the workload that is to answer.",
    ),
    "NoneSelected": (
        Cause.SERVICE,
        "No pods of its namespace have the labels that it selects, so its name leads nowhere.",
        "Compare spec.selector with `kubectl get pods --show-labels`, correct one of them, apply it again.",
    ),
    "PortNotListed": (
        Cause.SERVICE,
        "One of its ports leads to a port that the containers do not list, and that nobody reaches therefore.",
        "Correct its targetPort, or list the port in the container's ports; apply it again.",
    ),
    "EntranceTaken": (
        Cause.SERVICE,
        "Clients from outside do not reach it at this node: another Service or another program has the port.",
        "Use another port, or end the other program: the port is opened by itself once it is free.",
    ),
    "HomesSilent": (
        Cause.NODE_LOST,
        "No home node of its namespace answers this node. Names go on leading to whom the last one named, for an hour.",
        "Start a home node again: `veil get namespace NAME -o yaml` names them, `veil get nodes` says who is reached.",
    ),
}
"""Of names."""

_ENDING: dict[str, str] = {
    "Superseded": "A later entry of the placement log gave the replica to another node.",
    "Deleted": "The workload was deleted.",
    "ScaledDown": "The workload has fewer replicas now.",
    "Retired": "The workload has another generation now.",
    "Stopped": "Nothing of it runs on its node any more.",
    "NotMember": "Its node left the cluster and ended it; it is placed anew.",
    "Removing": "The workload is being deleted.",
}

_WELL: dict[str, str] = {
    "QuorumAgreed": "More committee members than a decryption needs agreed on the decision.",
    "Appended": "It has a node; its leaf is in the placement log on chain.",
    "AllPlaced": "Every replica has a node.",
    "AllAvailable": "Every replica is ready.",
    "ScaledToZero": "No replica is asked for.",
    "AllSucceeded": "Every replica has ended well.",
    "SuccessPolicy": "As many replicas have ended well as its successPolicy asks for.",
    "NotEnded": "Its work is not done yet.",
    "Complete": "The generation is rolled out.",
    "CopiesKept": "Enough members keep its parts.",
    "RollingOut": "A new generation is being rolled out.",
    "NewReplicaSetAvailable": "The generation is rolled out, as kubectl calls it.",
    "ReplicaSetUpdated": "A new generation is being rolled out, as kubectl calls it.",
    "DeploymentPaused": "The rollout is paused, as kubectl calls it.",
    "MinimumReplicasAvailable": "Enough replicas are ready, as kubectl calls it.",
    "Served": "Clients reach all that it names.",
    "Applied": "The newest commit is applied as a whole.",
    "Completed": "It ended well, and is not to run again.",
    "EndpointsReady": "Its name leads to replicas that are ready.",
    "PortsOpen": "Clients from outside reach it at this node.",
}

SILENT = Explanation(
    Cause.IN_PROGRESS,
    "Nobody has said anything about it to this node yet.",
    "Wait. If it stays so, ask a home node of the namespace, and see `veil doctor`.",
)
"""For what has no reason yet."""

_PHASES: dict[str, Explanation] = {
    "Pending": SILENT,
    "Creating": Explanation(Cause.IN_PROGRESS, "It is placed, and on its way.", _WAIT),
    "Terminating": Explanation(Cause.ENDING, "It is being stopped.", _WAIT),
    "Failed": Explanation(Cause.CONTAINER, "It ended with an error.", _LOG),
    "Running": Explanation(Cause.WELL, "It runs.", "Nothing."),
    "Succeeded": Explanation(Cause.WELL, "It ended well.", "Nothing."),
}
"""What a condition has in place of a reason while there is none to give."""

EXPLANATIONS: dict[str, Explanation] = (
    {reason: Explanation(*words) for reason, words in (_PLACING | _DECLINED | _RUNNING | _REACHED | _FOLLOWING | _HELD).items()}
    | {reason: Explanation(Cause.WITHHELD, *words) for reason, words in _WITHHELD.items()}
    | {reason: Explanation(Cause.SITE, *words) for reason, words in SITES.items()}
    | {reason: Explanation(Cause.CHAIN_NOT_FINAL, *words) for reason, words in _NOT_FINAL.items()}
    | {reason: Explanation(Cause.ENDING, meaning, _WAIT) for reason, meaning in _ENDING.items()}
    | {reason: Explanation(Cause.WELL, meaning, "Nothing.") for reason, meaning in _WELL.items()}
    | _PHASES
)

UNKNOWN = Explanation(
    Cause.UNKNOWN,
    "This version of `veil` does not know the reason; the node may be newer.",
    "Compare `veil version` of both sides; the node's message may say more.",
)


def explanation(reason: str) -> Explanation:
    """The words for ``reason``; those of :data:`SILENT` for an empty one, of :data:`UNKNOWN` for one that is not known."""
    return EXPLANATIONS.get(reason, UNKNOWN) if reason else SILENT
