"""Explains why an instance that is placed does not run, is held back, ends, or is well."""

from veil.cli.diagnosis.explanations.causes import SEE_LOGS, WAIT, Cause

RUNNING: dict[str, tuple[Cause, str, str]] = {
    "Starting": (Cause.IN_PROGRESS, "It is placed, and on its way.", WAIT),
    "ContainerCreating": (Cause.IN_PROGRESS, "Its container is being made.", WAIT),
    "PullingImage": (Cause.IMAGE, "Its image is being fetched.", WAIT),
    "Initializing": (Cause.IN_PROGRESS, "An init container runs; the containers are started when the last has succeeded.", WAIT),
    "NotStarted": (Cause.CONTAINER, "Its container runs, and its startup probe has not succeeded yet.", SEE_LOGS),
    "NotReady": (Cause.CONTAINER, "Its container runs, and its readiness probe does not succeed.", SEE_LOGS),
    "Unhealthy": (Cause.CONTAINER, "Its startup or liveness probe failed, so its container is being stopped.", SEE_LOGS),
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
        WAIT,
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
    "CrashLoopBackOff": (Cause.CONTAINER, "Its container ends again and again; it is restarted with growing pauses.", SEE_LOGS),
    "Restarting": (Cause.CONTAINER, "Its container ended and is being started again.", SEE_LOGS),
    "Error": (Cause.CONTAINER, "Its container ended with an error.", SEE_LOGS),
    "ReplicaFailed": (Cause.CONTAINER, "A replica has ended for good with an error.", SEE_LOGS),
    "PodFailurePolicy": (Cause.CONTAINER, "Its container has failed in a way that its podFailurePolicy calls final.", SEE_LOGS),
    "BackoffLimitExceeded": (Cause.CONTAINER, "Its container has failed as often as its backoffLimit allows.", SEE_LOGS),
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

HELD: dict[str, tuple[Cause, str, str]] = {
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

ENDING: dict[str, str] = {
    "Superseded": "A later entry of the placement log gave the replica to another node.",
    "Deleted": "The workload was deleted.",
    "ScaledDown": "The workload has fewer replicas now.",
    "Retired": "The workload has another generation now.",
    "Stopped": "Nothing of it runs on its node any more.",
    "NotMember": "Its node left the cluster and ended it; it is placed anew.",
    "Removing": "The workload is being deleted.",
}

WELL: dict[str, str] = {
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
