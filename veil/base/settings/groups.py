"""Declares the settings that one part of a node gets as a group: the mesh, Kubernetes, backups and sign-in."""

from collections.abc import Callable
from dataclasses import MISSING, Field, dataclass, field
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from veil.base.settings import values as value


def setting(variable: str, doc: str, parse: Callable[[str], Any] = str, default: Any = MISSING) -> Any:
    """Returns a dataclass field that is read from ``variable``. Without a default, the setting is required."""
    metadata = {"variable": variable, "doc": doc, "parse": parse}
    return field(metadata=metadata) if default is MISSING else field(metadata=metadata, default=default)


def default_text(item: Field[Any]) -> str:
    """Returns a setting's default as an operator would write it. It is empty if the setting has none."""
    if item.default is MISSING or item.default is None:
        return ""
    return ",".join(map(str, item.default)) if isinstance(item.default, tuple) else str(item.default)


@dataclass(frozen=True, slots=True, kw_only=True)
class MeshLimits:
    """What others may cost this node's end of the mesh. The least of each is above what a well-behaved peer needs."""

    handshake_burst: int = setting(
        "VEIL_MESH_HANDSHAKE_BURST",
        "failed and pending handshakes that an IP address may have at once; set it above the number of nodes behind one address",
        value.between(8, 4096),
        32,
    )
    handshakes_per_s: int = setting(
        "VEIL_MESH_HANDSHAKES_PER_S",
        "how many more handshakes one address gets each second; the default costs 1 to 2 % of a core",
        value.between(1, 1000),
        2,
    )
    streams: int = setting(
        "VEIL_MESH_STREAMS",
        "open streams that a peer may start on one connection; a Veil peer uses 16 for requests, 16 for blobs and a few more",
        value.between(40, 4096),
        128,
    )
    unread_mib: int = setting("VEIL_MESH_UNREAD_MIB", "unread bytes that a connection may hold", value.between(32, 1024), 64)
    request_mib_per_s: int = setting(
        "VEIL_MESH_REQUEST_MIB_PER_S",
        "requests of one peer; above this limit the node reads from the peer more slowly",
        value.between(1, 1024),
        32,
    )
    push_mib_per_s: int = setting(
        "VEIL_MESH_PUSH_MIB_PER_S",
        "rate at which one peer may push blobs to this node, with a burst of 16 s; a faster peer is slowed down",
        value.between(1, 1024),
        16,
    )
    peer_disk_mib: int = setting(
        "VEIL_MESH_PEER_DISK_MIB",
        "size of the blobs that this node keeps for one peer; a workload needs about 40 KB",
        value.between(128, 1 << 20),
        2048,
    )
    disk_mib: int = setting(
        "VEIL_MESH_DISK_MIB", "size of the blobs that this node keeps for all peers together", value.between(128, 1 << 24), 16384
    )
    disk_free_mib: int = setting(
        "VEIL_MESH_DISK_FREE_MIB",
        "the node stores nothing for peers when the disk has less free space than this",
        value.between(0, 1 << 20),
        512,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class KubernetesSettings:
    """What a node with VEIL_RUNTIME=kubernetes uses of its cluster. The chart sets them from its values."""

    image: str = setting("VEIL_KUBERNETES_IMAGE", "Veil's own image, for placeholders and the trial of NetworkPolicies", str, "")
    image_pull_secrets: tuple[str, ...] = setting(
        "VEIL_KUBERNETES_IMAGE_PULL_SECRETS", "the Secrets with logins for that image, comma separated", value.texts, ()
    )
    gate_image: str = setting(
        "VEIL_KUBERNETES_GATE_IMAGE",
        "an image with python3 (3.11 or later) that needs no login, for the gate of other operators' pods; empty for Veil's own",
        str,
        "",
    )
    instance_priority: str = setting(
        "VEIL_KUBERNETES_INSTANCE_PRIORITY", "the PriorityClass of Instances' pods", str, "veil-instance"
    )
    placeholder_priority: str = setting(
        "VEIL_KUBERNETES_PLACEHOLDER_PRIORITY", "the PriorityClass of placeholders, below 0", str, "veil-placeholder"
    )
    storage_classes: tuple[str, ...] = setting(
        "VEIL_KUBERNETES_STORAGE_CLASSES",
        "the storage classes for workloads' claims, comma separated, the default first; empty to accept no claims",
        value.texts,
        (),
    )
    runtime_classes: tuple[tuple[str, str], ...] = setting(
        "VEIL_KUBERNETES_RUNTIME_CLASSES",
        "runtime classes that workloads may ask for, and the cluster's RuntimeClass for each: runc,confidential=kata-qemu-snp; "
        "the first is the default, and runc alone is the cluster's own default",
        value.cluster_runtimes,
        (),
    )
    closed: tuple[IPv4Network, ...] = setting(
        "VEIL_KUBERNETES_CLOSED",
        "public networks that Instances must not reach, comma separated: those of the cluster's pods, Services, machines and "
        "API server. Private networks are always closed",
        value.networks,
        (),
    )
    services: int = setting(
        "VEIL_KUBERNETES_SERVICES",
        "how many Kubernetes Services the node may make for its Instances' names",
        value.between(8, 10000),
        200,
    )
    gpu_resource: str = setting(
        "VEIL_KUBERNETES_GPU_RESOURCE", "the resource by which the cluster counts GPUs", str, "nvidia.com/gpu"
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupSettings:
    """Where the backups of this node's claims may go, and what they may cost it."""

    folders: tuple[Path, ...] = setting(
        "VEIL_BACKUP_FOLDERS", "folders in which namespaces may keep backups of their claims, comma separated", value.paths, ()
    )
    folder_gib: int = setting(
        "VEIL_BACKUP_FOLDER_GIB",
        "size of the backups that each namespace may keep in such a folder",
        value.between(1, 1 << 20),
        100,
    )
    hosts: tuple[str, ...] = setting(
        "VEIL_BACKUP_HOSTS",
        "S3 and SFTP servers that backups may go to besides public ones: names, *.names, addresses and networks, comma "
        "separated, or * for all",
        value.hosts,
        (),
    )
    restic: str = setting("VEIL_BACKUP_RESTIC", "the program that makes backups: restic 0.14 or newer", str, "restic")
    mib_per_s: int = setting(
        "VEIL_BACKUP_MIB_PER_S", "bandwidth of one backup or restore, each way; 0 for no limit", value.between(0, 1 << 20), 32
    )
    at_once: int = setting("VEIL_BACKUP_AT_ONCE", "how many backups and restores run at a time", value.between(1, 64), 2)
    timeout_s: int = setting(
        "VEIL_BACKUP_TIMEOUT_S", "how long one backup or restore may take", value.between(1, 7 * 86400), 6 * 3600
    )
    stall_s: int = setting(
        "VEIL_BACKUP_STALL_S", "how long a backup or restore waits for a silent repository", value.between(1, 86400), 300
    )
    check_mib: int = setting(
        "VEIL_BACKUP_CHECK_MIB",
        "how much of a repository is read back after each backup; of a larger one, a random part of this size",
        value.between(64, 1 << 30),
        1024,
    )
    memory_mib: int = setting("VEIL_BACKUP_MEMORY_MIB", "memory that each restic may use", value.between(512, 1 << 20), 2048)
    free_mib: int = setting(
        "VEIL_BACKUP_FREE_MIB",
        "a backup or restore stops when a disk that it writes to has less free space than this",
        value.between(0, 1 << 30),
        1024,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class OidcSettings:
    """The OpenID provider at which the organisation's people sign in."""

    issuer: str = setting(
        "VEIL_OIDC_ISSUER", "the issuer of your OpenID provider, exactly as its tokens name it; empty for none", value.issuer, ""
    )
    client_id: str = setting("VEIL_OIDC_CLIENT_ID", "the client that you registered there for your nodes", str, "")
    client_secret_file: Path | None = setting(
        "VEIL_OIDC_CLIENT_SECRET_FILE", "a file with that client's secret; empty for a public client", Path, None
    )
    username_claim: str = setting(
        "VEIL_OIDC_USERNAME_CLAIM", "the ID token's claim that names a person; choose one that people cannot set", str, "email"
    )
    groups_claim: str = setting("VEIL_OIDC_GROUPS_CLAIM", "the ID token's claim that lists a person's groups", str, "groups")
    scopes: tuple[str, ...] = setting(
        "VEIL_OIDC_SCOPES",
        "the scopes to ask for, comma separated; empty for those of email, profile, groups and offline_access that it offers",
        value.texts,
        (),
    )
    prompt: str = setting(
        "VEIL_OIDC_PROMPT",
        "consent: each sign-in asks for the provider's consent page; off: none does; auto: where refresh tokens may need it",
        value.one_of("auto", "consent", "off"),
        "auto",
    )
    authorities: Path | None = setting(
        "VEIL_OIDC_AUTHORITIES", "a file with the provider's certificate authorities; empty for the machine's", Path, None
    )
