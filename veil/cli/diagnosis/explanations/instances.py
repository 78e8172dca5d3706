"""Explains why an instance that is placed does not run, is held back, ends, or is well."""

from veil.client.command_line.causes import SEE_LOGS, WAIT, Cause

RUNNING: dict[str, tuple[Cause, str, str]] = {
    "Starting": (Cause.IN_PROGRESS, "It is starting.", WAIT),
    "ContainerCreating": (Cause.IN_PROGRESS, "Its node is creating its container.", WAIT),
    "PullingImage": (Cause.IMAGE, "Its node is pulling its image.", WAIT),
    "Initializing": (
        Cause.IN_PROGRESS,
        "An init container is running. The containers start when the last one has succeeded.",
        WAIT,
    ),
    "NotStarted": (
        Cause.CONTAINER,
        "Its container runs, but its startup probe or postStart hook has not succeeded yet.",
        SEE_LOGS,
    ),
    "NotReady": (Cause.CONTAINER, "Its container runs, but its readiness probe fails.", SEE_LOGS),
    "Unhealthy": (
        Cause.CONTAINER,
        "Its startup probe, liveness probe or postStart hook failed, so the node is stopping the container.",
        SEE_LOGS,
    ),
    "ImageNotAllowed": (
        Cause.IMAGE,
        "The cluster's list of allowed images lacks this image, or pins its name to another digest.",
        "Use an allowed image, or have a vote or an administrator allow it: `veil policy allow-image`, `veil policy pin-image`.",
    ),
    "ImageNotSigned": (
        Cause.IMAGE,
        "The cluster runs only signed images, and none of its signers has signed this one.",
        "Have a signer that the message names run `cosign sign` on the image's digest. `veil policy signers` lists them. "
        "If only an index is signed and its tag has moved, name the image by its digest.",
    ),
    "ImageRefusedByNode": (
        Cause.IMAGE,
        "Its node or its dataset runs only images of certain signers, and found no such signature. Another node may take it.",
        "Have a signer that the message names run `cosign sign` on the image's digest, or ask the node's operator.",
    ),
    "ImageNotVerified": (
        Cause.IMAGE,
        "The cluster runs only signed images, and its node cannot fetch or verify the signatures of this one. It retries.",
        "The message says why. Check that the node reaches the image's registry, and run `veil doctor` there.",
    ),
    "ImageListMissing": (
        Cause.IMAGE,
        "The cluster allows only listed images, and its node has not received the list yet.",
        "Wait. If this persists, start the node on which `veil policy allow-image` was run.",
    ),
    "ImagePullBackOff": (
        Cause.IMAGE,
        "Its node cannot pull its image, and retries with growing pauses.",
        "The message has the image registry's answer. Check the image's name, and that the node reaches that registry. "
        "Without a registry, run `veil image load ARCHIVE -n NAMESPACE` at your own node, and then `veil rollout restart`.",
    ),
    "ObjectMissing": (
        Cause.IN_PROGRESS,
        "It names a ConfigMap, Secret or PersistentVolumeClaim that is not in its namespace, or a key that was removed.",
        "Apply the missing object. The workload then continues automatically.",
    ),
    "WaitingForClaim": (
        Cause.IN_PROGRESS,
        "Its PersistentVolumeClaims are being bound to its node on the chain. If they are on another node, it moves there. "
        "During `veil restore` it waits until the backup is whole.",
        WAIT,
    ),
    "DataHeld": (
        Cause.CONFIRMATION,
        "A node still holds the data of a deleted claim of the same name. No program starts on an empty claim in its place.",
        "`veil undelete pvc/NAME` takes that data back. `veil discard pvc/NAME` starts without it.",
    ),
    "ClaimEnding": (
        Cause.ENDING,
        "The claim is deleted. It stays until no program uses it, and no new program starts on it.",
        "Delete or scale down the workloads that use it. `veil undelete pvc/NAME` takes the deletion back.",
    ),
    "ClaimUnused": (
        Cause.IN_PROGRESS,
        "The claim gets a node with the first pod that uses it.",
        "Apply a workload that uses it.",
    ),
    "ClaimBound": (Cause.WELL, "The claim is a directory of a node.", "Nothing."),
    "WaitingForCoordinator": (
        Cause.NODE_LOST,
        "Its node was down or is cut off, so another node may run it now. It starts once a coordinator confirms that none does.",
        "Wait. If this persists, run `veil doctor` on its node to see whether the node reaches the other members.",
    ),
    "WaitingForKey": (
        Cause.QUORUM_MISSING,
        "It is placed. Its node waits for enough committee members to endorse it, and to send a sealed template's key.",
        "Wait. If this persists, bring committee members back.",
    ),
    "CrashLoopBackOff": (Cause.CONTAINER, "Its container keeps exiting. The node restarts it with growing pauses.", SEE_LOGS),
    "Restarting": (Cause.CONTAINER, "Its container exited, and the node is restarting it.", SEE_LOGS),
    "Error": (Cause.CONTAINER, "Its container exited with an error.", SEE_LOGS),
    "ReplicaFailed": (Cause.CONTAINER, "A replica has failed permanently.", SEE_LOGS),
    "PodFailurePolicy": (Cause.CONTAINER, "Its container failed in a way that its podFailurePolicy treats as final.", SEE_LOGS),
    "BackoffLimitExceeded": (Cause.CONTAINER, "Its container has failed as often as its backoffLimit allows.", SEE_LOGS),
    "DeadlineExceeded": (
        Cause.CONTAINER,
        "It ran longer than its activeDeadlineSeconds, so the node stopped it.",
        "Read its log. If it needs more time, raise the deadline and apply it again. Delete a Job first.",
    ),
    "ContainerError": (
        Cause.CONTAINER,
        "The container runtime refused to create or start it. A refused start counts as a run that failed.",
        "The message has the runtime's error. Correct the template, and apply it again.",
    ),
    "GpuUnavailable": (
        Cause.CONTAINER,
        "Its node cannot provide the GPUs: a replica that is ending still has them, another program uses them, or the driver "
        "or its CDI file has changed.",
        "The node retries with growing pauses. If this stays, its operator runs `veil doctor`.",
    ),
    "UnderNotice": (
        Cause.ENDING,
        "The organisation that lends its node takes the room back. It moves if another node accepts it. Otherwise the node stops "
        "it at the deadline, with its grace period. Its claims keep their data.",
        "Save its work, make room elsewhere, or ask the node's operator. It returns when the node allows it, "
        "but a Pod that runs only once fails.",
    ),
    "Evicted": (
        Cause.CONTAINER,
        "It exceeded a disk limit, or was furthest above its request when its node ran short. The node stopped it and deleted "
        "its containers, logs and temporary volumes. Or the node's operator took the room back. The message says why.",
        "Raise the claim's size, the sizeLimit or ephemeral-storage, or write less. It restarts after a pause, "
        "unless its restartPolicy is Never.",
    ),
    "DiskPressure": (
        Cause.CONTAINER,
        "Its node's disk was too full to create or start its container. The node retries with growing pauses.",
        "Free disk space on that node.",
    ),
    "VolumeUnavailable": (
        Cause.CONTAINER,
        "Its node does not allow or does not have one of its volumes, or the NFS server does not answer. The message says which.",
        "Ask the node's operator to mount the disk of a claim, or to add the path to VEIL_HOST_PATHS or VEIL_NFS_MOUNTS.",
    ),
    "RuntimeClassUnavailable": (
        Cause.CONTAINER,
        "Its node has stopped offering the runtime class that it needs.",
        "Ask the node's operator to add the class to VEIL_RUNTIMES, or to drain the node. `veil get pods -o wide` names it.",
    ),
    "HostForbidden": (
        Cause.CONTAINER,
        "It uses hostPID or hostIPC, which the node's operator allows only for the operator's own namespaces.",
        "Select nodes with the label veil.dev/host-pid or veil.dev/host-ipc, or ask the node's operator to set VEIL_HOST_PID "
        "or VEIL_HOST_IPC.",
    ),
    "NetworkForbidden": (
        Cause.CONTAINER,
        "It uses a hostPort or hostNetwork, which the node's operator allows only for the operator's own namespaces.",
        "Select nodes whose labels offer it (docs/how-to/connect-workloads.md), or ask the node's operator. `veil get "
        "pods -o wide` names the node.",
    ),
    "NetworkUnavailable": (
        Cause.CONTAINER,
        "Its node cannot create its network: the CNI plugins or nftables are missing or failed. The message says which.",
        "Ask the node's operator to install containernetworking-plugins and nftables.",
    ),
    "PortTaken": (
        Cause.CONTAINER,
        "Another Pod on its node uses the same hostPort.",
        "Use another hostPort, or set antiAffinity to spread the replicas. In a rollout, wait: Veil stops the old Pod.",
    ),
    "CopiesMissing": (
        Cause.NODE_LOST,
        "Too few members keep copies of its definition. If these are lost, Veil cannot place it again.",
        "Bring members back, or add some. Veil then makes the copies.",
    ),
    "InvalidTemplate": (Cause.CONTAINER, "Its node cannot run its template.", "Correct the template, and apply it again."),
    "ContainerLost": (
        Cause.CONTAINER,
        "Its container vanished without an exit code, for example in a power cut.",
        "Nothing: the node restarts it if its restartPolicy says so.",
    ),
    "RuntimeUnavailable": (
        Cause.RUNTIME,
        "The container runtime on its node does not answer. Running containers continue.",
        "Start containerd on that node, or the API server of its Kubernetes cluster. Check RuntimeReady in `veil doctor` there.",
    ),
}

HELD: dict[str, tuple[Cause, str, str]] = {
    "MinimumReplicasUnavailable": (
        Cause.IN_PROGRESS,
        "Too few replicas of the Deployment are ready.",
        "Run `veil get pods`, then `veil why` for one that is not ready.",
    ),
    "Paused": (
        Cause.IN_PROGRESS,
        "It is paused (spec.paused), so Veil starts no new replicas.",
        "Run `veil rollout resume NAME`, or remove spec.paused from the manifest.",
    ),
}

ENDING: dict[str, str] = {
    "Superseded": "A later placement gave the replica to another node.",
    "Deleted": "The workload was deleted.",
    "ScaledDown": "The workload has fewer replicas now.",
    "Retired": "A newer generation of the workload replaces it.",
    "Stopped": "Its node has stopped all of its containers.",
    "NotMember": "Its node left the cluster and stopped it. Veil places it again.",
    "Removing": "The workload is being deleted.",
}

WELL: dict[str, str] = {
    "QuorumAgreed": "More committee members than the minimum agreed on the decision.",
    "NoDecision": "It went to a node of its owner or took over a place, so the committee decrypted nothing.",
    "Appended": "It has a node, and the placement is on the chain.",
    "InSlot": "It runs in a slot of a TaskPool, and has no placement of its own.",
    "Countersigned": "It has a node. Two coordinators have signed the placement, which goes on the chain later.",
    "AllPlaced": "Every replica has a node.",
    "AllAvailable": "Every replica is ready.",
    "ScaledToZero": "The workload asks for no replicas.",
    "AllSucceeded": "Every replica has succeeded.",
    "SuccessPolicy": "As many replicas have succeeded as its successPolicy requires.",
    "NotEnded": "Its work is not done yet.",
    "Complete": "The generation is rolled out.",
    "CopiesKept": "Enough members keep copies of its definition.",
    "RollingOut": "A new generation is being rolled out.",
    "NewReplicaSetAvailable": "The Deployment is rolled out.",
    "ReplicaSetUpdated": "The Deployment is being rolled out.",
    "DeploymentPaused": "The Deployment's rollout is paused.",
    "MinimumReplicasAvailable": "Enough replicas of the Deployment are ready.",
    "Served": "Clients reach all of its hosts and paths.",
    "Applied": "The newest commit is fully applied.",
    "Completed": "It succeeded, and will not run again.",
    "EndpointsReady": "Its name leads to replicas that are ready.",
    "PortsOpen": "Outside clients reach it at this node.",
}
