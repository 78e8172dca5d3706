"""Explains why an instance is not placed yet."""

from veil.client.command_line.causes import WAIT, Cause

_DOCTOR = "Run `veil doctor` on the committee's nodes: it says which part is missing and what to do."

PLACING: dict[str, tuple[Cause, str, str]] = {
    "NoNodeFits": (
        Cause.NONE_FITS,
        "No candidate accepts it, and a node does not say why. It may ask for more CPU or memory than any one node has "
        "free. A node may also lack its GPU, or have its port in use or, with anti-affinity, a replica already. "
        "Or a private rule of its operator forbids it: the terms of `veil lend`, VEIL_ALLOWED_OWNERS, VEIL_STRANGERS_AS_ROOT, "
        "VEIL_NODE_QUOTA, VEIL_NODE_INSTANCES, VEIL_HOURS or, in a Kubernetes cluster, VEIL_REGISTRY_HOSTS. "
        "An image from `veil image load -n` needs a node with containerd.",
        "A replica must fit into one node's share, or into the part of your own node that you do not lend: `veil lend` shows "
        "your figures. Ask for less, make room, or add a node, and ask the operators whether their rules permit it. Veil retries "
        "when a replica ends or a node joins, and otherwise about once an hour, because each try costs decryptions.",
    ),
    "PermissionNeeded": (
        Cause.LEAVE_NEEDED,
        "It asks for something that a node gives only with its operator's permission. Nodes that permit it already, if there "
        "are any, do not accept this replica.",
        "Ask an operator for the step that the message names, and Veil retries. If the permission is there, see "
        "`veil why --reason NoNodeFits`.",
    ),
    "OwnerDeparted": (
        Cause.LEAVE_NEEDED,
        "The organisation that owns its namespace was expelled from the cluster, or has left it. No node runs its workloads. "
        "The objects and the claims' data stay.",
        "A majority of the organisations gives the namespace a new owner: `veil namespace rights transfer --timelock`.",
    ),
    "DataStays": (
        Cause.NONE_FITS,
        "Only the node that has its data can run it, and this node is cordoned, down or full, or a rule of its operator "
        "forbids it.",
        "Uncordon that node, start it, make room on it, or update it. If it is lost, `veil restore` brings a backup to another "
        "node. To start without the data, delete its PersistentVolumeClaim, apply it again, and run `veil discard` on it.",
    ),
    "CapacityShort": (
        Cause.NONE_FITS,
        "The chosen nodes read what exactly it needs, and declined. A node does not say why.",
        "Wait: the next round leaves them out. If this persists, see `veil why --reason NoNodeFits`.",
    ),
    "EarlierRelease": (
        Cause.RUNTIME,
        "Members that take part in placing it run an older release of Veil, which lacks some of its fields.",
        "Update these nodes, or cordon them until then: `veil node cordon`.",
    ),
    "NoCandidates": (
        Cause.NO_CANDIDATE,
        "No Active node matches the workload's nodeSelector, nodeAffinity, vouchedLabels, organisations and tolerations, or all "
        "matching nodes are excluded or marked down.",
        "Compare them with `veil get nodes -o json`. Change them, or label, untaint or uncordon a node.",
    ),
    "BudgetExhausted": (
        Cause.BUDGET_SPENT,
        "The decryptions that the key epoch allows are used up, in total or for these candidates.",
        "Placement continues with the next key epoch. `veil why keys` says whether the nodes make it, or who has to act.",
    ),
    "NamespaceLimit": (
        Cause.BUDGET_SPENT,
        "The namespace has used all decisions that the registry allows it in this key epoch.",
        "Have a vote or an administrator raise the limit (`veil policy limit`), or wait for the next key epoch.",
    ),
    "HourlyLimit": (
        Cause.BUDGET_SPENT,
        "The owner's organisation has used its allowance of replicas on other organisations' nodes. The allowance grows each "
        "hour, and adds up for a week. Accounts without an organisation share one.",
        "Wait: Veil retries. Nodes that lend a fixed share (`veil lend`) allow far more. Or a vote or an administrator "
        "gives the namespace's owner permission (`veil registry role grant ASK_FREELY ACCOUNT`), or raises the allowance "
        "of all organisations (`veil policy set`).",
    ),
    "HeldElsewhere": (
        Cause.RUNTIME,
        "A node tells the committee that it runs the replica, and the coordinator does not hear that node. The committee "
        "gives the replica's keys to no other node meanwhile.",
        "Repair the network between the replica's last node and the coordinator, or wait for the next term's coordinator. If "
        "that node does not run it, restart the node, or change the workload's template.",
    ),
    "FewCandidates": (
        Cause.LEAVE_NEEDED,
        "Too few nodes of other organisations match its nodeSelector, nodeAffinity, vouchedLabels or organisations, are left "
        "once its replicas are kept apart, or answer. Placing it would reveal what these nodes have free.",
        "Select more nodes, or ask for permission: a node's operator gives it with a label, the registry with a role. Nodes "
        "of the namespace's owner need no permission, nor do nodes that lend a fixed share (`veil lend`).",
    ),
    "QuorumMissing": (
        Cause.QUORUM_MISSING,
        "Too few committee members answer to decrypt a decision.",
        "Bring committee members back. " + _DOCTOR,
    ),
    "CommitteeBusy": (
        Cause.COMMITTEE_BUSY,
        "The committee has more placements than it can decide at once. Nothing is wrong with the workload.",
        "Wait: coordinators and namespaces take turns. If this persists, give the committee's machines more CPU.",
    ),
    "StorageUnavailable": (
        Cause.RUNTIME,
        "A node that takes part in placing it cannot write to its disk.",
        "Find the full disk with `veil doctor`, and free space on it. Veil retries.",
    ),
    "DemandNotInEpoch": (
        Cause.EPOCH_ROTATING,
        "The keys were rotated, and the workload's demand is not encrypted for the new key epoch yet.",
        "Wait: a home node of the namespace encrypts it. If this persists, start one of the home nodes.",
    ),
    "DemandNotProven": (
        Cause.KEYS_MISSING,
        "A committee member has no valid proof that the workload's encrypted demand is well formed, and refuses to decide on it.",
        "Apply the workload again at an up-to-date home node. If this persists, that node runs a modified program.",
    ),
    "EpochMissing": (
        Cause.KEYS_MISSING,
        "The cluster has no key epoch that the coordinator can use. A founded cluster's first keys wait until all founders "
        "have joined. Meanwhile your workloads run on your own machines, unless the cluster allows nodes of older releases, "
        "and only a place on a partner's machine waits.",
        "In a founded cluster, `veil status` names the founders that are missing, if any. To begin with two, run "
        "`veil key renewal on --founders 2` on the first machine of both. Where an administrator runs the registry, hold a key "
        "ceremony (`veil key`). If the cluster has keys, `veil doctor` says which part of the epoch is missing.",
    ),
    "FheUnavailable": (
        Cause.KEYS_MISSING,
        "A committee member lacks its evaluator, or some of the evaluator's keys.",
        _DOCTOR,
    ),
    "PolicyUnreadable": (
        Cause.KEYS_MISSING,
        "The coordinator cannot read the cluster's policy, which names the circuits for placement.",
        "Update Veil on the coordinator, or have a vote or an administrator set the policy again.",
    ),
    "DecryptionUnchecked": (
        Cause.DECRYPTION_UNCHECKED,
        "Only the minimum of committee members answered, so one of them could have changed the decision unnoticed.",
        "Bring the other committee members back before the next placement. If one has left permanently, make new keys without "
        "it (`veil doctor` names it). `veil audit POD` checks everything except the decryption.",
    ),
    "DecryptionDisputed": (
        Cause.DECRYPTION_DISPUTED,
        "The committee's partial decryptions contradict each other, so a member gave a wrong one. Veil placed nothing with them.",
        "The coordinator's log names the members that it asked. Bring more members back to identify the liar, and have it "
        "removed. `veil why keys` then says how the next keys are made.",
    ),
    "Placing": (Cause.IN_PROGRESS, "A placement round is open, or the replica waits for its turn.", WAIT),
    "Appending": (Cause.IN_PROGRESS, "A node has accepted it. The coordinator is writing the placement to the chain.", WAIT),
    "ChainStands": (
        Cause.CHAIN_NOT_FINAL,
        "The chain makes no blocks, and this replica cannot be placed without one for now. The message says why.",
        "`veil status` names the silent organisation. Ask it to start its machine.",
    ),
    "Listening": (
        Cause.IN_PROGRESS,
        "A node has not told the new coordinator what it runs, so the coordinator waits for one lease.",
        WAIT,
    ),
    "NoSlot": (
        Cause.NONE_FITS,
        "Its TaskPool is gone, or its slots cannot run it.",
        "Apply a pool of that name that can run it, or delete the task and create it again.",
    ),
    "SlotLost": (
        Cause.NODE_LOST,
        "Its slot ended while it ran: the pool was changed or deleted, or the node was drained or took its room back.",
        "Check what it has done so far, and create it again.",
    ),
    "NodeLost": (
        Cause.NODE_LOST,
        "The node that ran it is silent, or may not hold it any longer. Or its home node was reset, and cannot tell if it ran.",
        "Wait: Veil places it again. If it has failed, check what it has done, and create it again.",
    ),
    "InstancesMissing": (
        Cause.IN_PROGRESS,
        "The controller has not created the workload's Pods yet, or this node has not heard of them.",
        "Wait. If this persists, check ControllersRunning in `veil doctor`, and ask a home node of the namespace.",
    ),
    "Withheld": (
        Cause.WITHHELD,
        "Only home nodes of the namespace, and nodes whose operator may view it, get its status. This node is neither, or no "
        "home node has answered yet. The workload may be healthy.",
        "Ask a home node, or ask the namespace's owner to run "
        "`veil namespace rights grant NAMESPACE ACCOUNT view --dir NODE_DIR` for this node's operator.",
    ),
}

DECLINED: dict[str, tuple[Cause, str, str]] = {
    "KeyUnavailable": (
        Cause.QUORUM_MISSING,
        "The chosen node did not get enough key shares in time to read the exact resources. A workload that lists only its "
        "owner gets its keys from one of its home nodes, and not from the committee.",
        "Bring committee members back; for a workload that lists only its owner, start one of its home nodes. " + _DOCTOR,
    ),
    "AlreadyBound": (Cause.DECLINED, "The chosen node already has this replica.", WAIT),
    "Outgrown": (Cause.DECLINED, "The replica is larger than the place that it was to take over.", WAIT),
    "Stale": (Cause.DECLINED, "The facts on which the round was opened have changed.", WAIT),
    "Released": (Cause.ENDING, "The node that had the replica has given it up.", WAIT),
}

WITHHELD: dict[str, tuple[str, str]] = {
    "CircuitUnknown": ("The round names a circuit that is not in the key epoch.", _DOCTOR),
    "EpochDiffers": ("The coordinator and a committee member use different key epochs: one of them lags.", _DOCTOR),
    "NotCoordinator": ("The node that opened the round is not a coordinator of the shard in this term.", WAIT),
    "RoundExpired": ("The round had expired when the request arrived.", "Compare the nodes' clocks with `veil doctor`."),
    "RoundSpent": ("The round was already used for another decryption.", WAIT),
    "CandidatesWrong": ("The list of candidates differs from the one that follows from the chain.", WAIT),
    "CandidateOmitted": (
        "The coordinator left out an eligible node.",
        "Wait. Remove a coordinator that keeps doing this.",
    ),
    "ExclusionUnfounded": (
        "The coordinator left out a node for a reason that a committee member knows to be wrong.",
        "Wait: the next round asks the node. Remove a coordinator that keeps doing this.",
    ),
    "FormOutdated": (
        "The coordinator opened the round in an older format than the cluster's policy requires.",
        "Update that node. `veil get nodes` shows each node's version.",
    ),
    "Gone": ("The coordinator left out a node that does not answer.", _DOCTOR),
    "Refused": ("The coordinator left out a node that had just refused the replica.", WAIT),
    "OrganisationServed": ("The coordinator left out this node's whole organisation, which has its share of the replicas.", WAIT),
    "RegionServed": ("The coordinator left out this node's whole region, which has its share of the replicas.", WAIT),
    "NotOwn": ("The round asks only the nodes of the workload's own organisation.", WAIT),
    "NotPermitted": ("After meeting a limit, the round asks only the nodes to which that limit does not apply.", WAIT),
    "CommitsWrong": ("The commitments do not belong to the round.", WAIT),
    "CiphertextReused": ("A candidate sent telemetry that was already used.", "Wait: the next round leaves that candidate out."),
    "TelemetryMissing": ("A candidate committed to telemetry and did not deliver it.", WAIT),
    "MembersWrong": ("The committee members that the coordinator asked are not a quorum.", WAIT),
    "EvaluationDiffers": ("Committee members computed different ciphertexts from the same inputs.", _DOCTOR),
    "NoShare": ("The node that the coordinator asked has no share of the epoch's key.", _DOCTOR),
}

NOT_FINAL: dict[str, tuple[str, str]] = {
    "NotAnchored": ("A committee member does not see this generation of the workload on the chain yet.", WAIT),
    "DemandNotAnchored": ("A committee member does not see the demand for this key epoch on the chain yet.", WAIT),
    "WaitingForHolder": (
        "Its node is ready, and waits for the coordinator's permission to start it. A replica that moves gets this once its "
        "old node has stopped it.",
        "Wait: a moment for a new replica, the grace period for one that moves. If this persists, check the old node: `veil "
        "get nodes`.",
    ),
    "WaitingForFinality": (
        "It is placed. Its node waits until the block is as final as VEIL_FINALITY requires, so that a reorganisation cannot "
        "undo the placement.",
        "Wait: on Ethereum and on rollups this takes about a quarter of an hour or more. If `veil doctor` says that the chain "
        "has no such blocks, set VEIL_FINALITY=latest on all nodes.",
    ),
}
