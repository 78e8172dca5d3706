"""Explains why an instance is not placed yet."""

from veil.cli.diagnosis.explanations.causes import WAIT, Cause

_DOCTOR = "Run `veil doctor` on the nodes of the committee: it says which part is missing and what to do."

PLACING: dict[str, tuple[Cause, str, str]] = {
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
    "Placing": (Cause.IN_PROGRESS, "A placement round is open, or it waits for its turn.", WAIT),
    "Appending": (Cause.IN_PROGRESS, "A node has accepted it; the leaf is being appended to the placement log on chain.", WAIT),
    "Listening": (
        Cause.IN_PROGRESS,
        "A new coordinator listens for one lease before it places what another node may hold.",
        WAIT,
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

DECLINED: dict[str, tuple[Cause, str, str]] = {
    "KeyUnavailable": (
        Cause.QUORUM_MISSING,
        "The chosen node did not get enough shares of the key to the exact resources in time.",
        "Bring committee members back. " + _DOCTOR,
    ),
    "AlreadyBound": (Cause.DECLINED, "The chosen node holds this replica already.", WAIT),
    "Stale": (Cause.DECLINED, "The round was opened before something that changed its grounds.", WAIT),
    "Released": (Cause.ENDING, "The node that held the replica has let it go.", WAIT),
}

WITHHELD: dict[str, tuple[str, str]] = {
    "CircuitUnknown": ("The round names a circuit that the key epoch does not register.", _DOCTOR),
    "EpochDiffers": ("Coordinator and committee member work with different key epochs; one of them is behind.", _DOCTOR),
    "NotCoordinator": ("Whoever opened the round is not among the first ranks of the shard in this term.", WAIT),
    "RoundExpired": ("The round was over before it was asked for.", "Compare the clocks of the nodes with `veil doctor`."),
    "RoundSpent": ("The round was used for another decryption before.", WAIT),
    "CandidatesWrong": ("The list of candidates is not the one that the chain gives.", WAIT),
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
    "Refused": ("A node was left out of the round because it had just refused the replica.", WAIT),
    "CommitsWrong": ("The commitments do not belong to the round.", WAIT),
    "CiphertextReused": ("A candidate sent telemetry that was used before.", "Wait: the next round leaves that candidate out."),
    "TelemetryMissing": ("A candidate committed to telemetry and did not deliver it.", WAIT),
    "MembersWrong": ("The set of committee members that was asked is no quorum.", WAIT),
    "EvaluationDiffers": ("Committee members evaluated the same inputs to different ciphertexts.", _DOCTOR),
    "NoShare": ("The node that was asked holds no share of the epoch's key.", _DOCTOR),
}

NOT_FINAL: dict[str, tuple[str, str]] = {
    "NotAnchored": ("The chain, as a committee member has read it, does not have this generation of the workload.", WAIT),
    "DemandNotAnchored": ("The chain, as a committee member has read it, does not have the demand of this key epoch.", WAIT),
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
