"""Every VEIL_* setting of a node, typed and documented in one place.

A node reads them from its environment and, below that, from ``node.env`` in its directory (``NAME=value`` lines), so that a
service manager, a shell and `veil dev` configure it in the same way. Secrets are never settings: only paths to files are.
"""

import difflib
import os
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import MISSING, Field, dataclass, field, fields
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from veil import env_file
from veil import setting_values as value
from veil.errors import ConfigInvalid

ENV_FILE = "node.env"

FEE_MAX = "VEIL_CHAIN_FEE_MAX"

NO_SETTINGS = (
    "VEIL_CONTROLLERS_OPERATOR",
    "VEIL_CHAIN_PROGRAMS",
    "VEIL_CONTROLLERS_SOCKET",
    "VEIL_EVALD_MEMORY_BYTES",
    "VEIL_EVERYBODY_SOCKET",
    "VEIL_INSTANCE",
    "VEIL_KUBECONFIG",
    "VEIL_NAMESPACE",
    "VEIL_NODE",
    "VEIL_OPERATOR_KEY",
)
"""What else is called VEIL_… in an environment: the command line's, a node's children's, and a container's."""

_OF_TESTS = ("VEIL_TEST_", "VEIL_SIM_")

_OF_SERVICES = re.compile(r"_SERVICE_(HOST|PORT)(_|=)|_PORT_\d+_(TCP|UDP|SCTP)(_|=)|_PORT=\w+://")
"""What Kubernetes and Docker put into every container beside a service that is called veil-something."""

RESERVE_MAX_PERCENT = 50
RESERVE_PROPOSED_PERCENT = 10
"""A secret reserve of twice this size costs twice as much, and hides less than one bit more."""


def _setting(variable: str, doc: str, parse: Callable[[str], Any] = str, default: Any = MISSING) -> Any:
    metadata = {"variable": variable, "doc": doc, "parse": parse}
    return field(metadata=metadata) if default is MISSING else field(metadata=metadata, default=default)


@dataclass(frozen=True, slots=True, kw_only=True)
class MeshLimits:
    """What others may cost this node's end of the mesh. The least of each is above what a well-behaved peer needs."""

    handshake_burst: int = _setting(
        "VEIL_MESH_HANDSHAKE_BURST",
        "failed and pending handshakes that an IP address may have at once; set it above the number of nodes behind one address",
        value.between(8, 4096),
        32,
    )
    handshakes_per_s: int = _setting(
        "VEIL_MESH_HANDSHAKES_PER_S",
        "how many more handshakes one address gets each second; the default costs 1 to 2 % of a core",
        value.between(1, 1000),
        2,
    )
    streams: int = _setting(
        "VEIL_MESH_STREAMS",
        "open streams that a peer may start on one connection; a Veil peer uses 16 for requests, 16 for blobs and a few more",
        value.between(40, 4096),
        128,
    )
    unread_mib: int = _setting("VEIL_MESH_UNREAD_MIB", "unread bytes that a connection may hold", value.between(32, 1024), 64)
    request_mib_per_s: int = _setting(
        "VEIL_MESH_REQUEST_MIB_PER_S",
        "requests of one peer; above this limit the node reads from the peer more slowly",
        value.between(1, 1024),
        32,
    )
    push_mib_per_s: int = _setting(
        "VEIL_MESH_PUSH_MIB_PER_S",
        "rate at which one peer may push blobs to this node, with a burst of 16 s; a faster peer is slowed down",
        value.between(1, 1024),
        16,
    )
    peer_disk_mib: int = _setting(
        "VEIL_MESH_PEER_DISK_MIB",
        "size of the blobs that this node keeps for one peer; a workload needs about 40 KB",
        value.between(128, 1 << 20),
        2048,
    )
    disk_mib: int = _setting(
        "VEIL_MESH_DISK_MIB", "size of the blobs that this node keeps for all peers together", value.between(128, 1 << 24), 16384
    )
    disk_free_mib: int = _setting(
        "VEIL_MESH_DISK_FREE_MIB",
        "the node stores nothing for peers when the disk has less free space than this",
        value.between(0, 1 << 20),
        512,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class KubernetesSettings:
    """What a node with VEIL_RUNTIME=kubernetes uses of its cluster. The chart sets them from its values."""

    image: str = _setting("VEIL_KUBERNETES_IMAGE", "Veil's own image, for placeholders and the trial of NetworkPolicies", str, "")
    image_pull_secrets: tuple[str, ...] = _setting(
        "VEIL_KUBERNETES_IMAGE_PULL_SECRETS", "the Secrets with logins for that image, comma separated", value.texts, ()
    )
    gate_image: str = _setting(
        "VEIL_KUBERNETES_GATE_IMAGE",
        "an image with python3 (3.11 or later) that needs no login, for the gate of other operators' pods; empty for Veil's own",
        str,
        "",
    )
    instance_priority: str = _setting(
        "VEIL_KUBERNETES_INSTANCE_PRIORITY", "the PriorityClass of Instances' pods", str, "veil-instance"
    )
    placeholder_priority: str = _setting(
        "VEIL_KUBERNETES_PLACEHOLDER_PRIORITY", "the PriorityClass of placeholders, below 0", str, "veil-placeholder"
    )
    storage_classes: tuple[str, ...] = _setting(
        "VEIL_KUBERNETES_STORAGE_CLASSES",
        "the storage classes for workloads' claims, comma separated, the default first; empty to accept no claims",
        value.texts,
        (),
    )
    runtime_classes: tuple[tuple[str, str], ...] = _setting(
        "VEIL_KUBERNETES_RUNTIME_CLASSES",
        "runtime classes that workloads may ask for, and the cluster's RuntimeClass for each: runc,confidential=kata-qemu-snp; "
        "the first is the default, and runc alone is the cluster's own default",
        value.cluster_runtimes,
        (),
    )
    closed: tuple[IPv4Network, ...] = _setting(
        "VEIL_KUBERNETES_CLOSED",
        "public networks that Instances must not reach, comma separated: those of the cluster's pods, Services, machines and "
        "API server. Private networks are always closed",
        value.networks,
        (),
    )
    services: int = _setting(
        "VEIL_KUBERNETES_SERVICES",
        "how many Kubernetes Services the node may make for its Instances' names",
        value.between(8, 10000),
        200,
    )
    gpu_resource: str = _setting(
        "VEIL_KUBERNETES_GPU_RESOURCE", "the resource by which the cluster counts GPUs", str, "nvidia.com/gpu"
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupSettings:
    """Where the backups of this node's claims may go, and what they may cost it."""

    folders: tuple[Path, ...] = _setting(
        "VEIL_BACKUP_FOLDERS", "folders in which namespaces may keep backups of their claims, comma separated", value.paths, ()
    )
    folder_gib: int = _setting(
        "VEIL_BACKUP_FOLDER_GIB",
        "size of the backups that each namespace may keep in such a folder",
        value.between(1, 1 << 20),
        100,
    )
    hosts: tuple[str, ...] = _setting(
        "VEIL_BACKUP_HOSTS",
        "S3 and SFTP servers that backups may go to besides public ones: names, *.names, addresses and networks, comma "
        "separated, or * for all",
        value.hosts,
        (),
    )
    restic: str = _setting("VEIL_BACKUP_RESTIC", "the program that makes backups: restic 0.14 or newer", str, "restic")
    mib_per_s: int = _setting(
        "VEIL_BACKUP_MIB_PER_S", "bandwidth of one backup or restore, each way; 0 for no limit", value.between(0, 1 << 20), 32
    )
    at_once: int = _setting("VEIL_BACKUP_AT_ONCE", "how many backups and restores run at a time", value.between(1, 64), 2)
    timeout_s: int = _setting(
        "VEIL_BACKUP_TIMEOUT_S", "how long one backup or restore may take", value.between(1, 7 * 86400), 6 * 3600
    )
    stall_s: int = _setting(
        "VEIL_BACKUP_STALL_S", "how long a backup or restore waits for a silent repository", value.between(1, 86400), 300
    )
    check_mib: int = _setting(
        "VEIL_BACKUP_CHECK_MIB",
        "how much of a repository is read back after each backup; of a larger one, a random part of this size",
        value.between(64, 1 << 30),
        1024,
    )
    memory_mib: int = _setting("VEIL_BACKUP_MEMORY_MIB", "memory that each restic may use", value.between(512, 1 << 20), 2048)
    free_mib: int = _setting(
        "VEIL_BACKUP_FREE_MIB",
        "a backup or restore stops when a disk that it writes to has less free space than this",
        value.between(0, 1 << 30),
        1024,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class OidcSettings:
    """The OpenID provider at which the organisation's people sign in."""

    issuer: str = _setting(
        "VEIL_OIDC_ISSUER", "the issuer of your OpenID provider, exactly as its tokens name it; empty for none", value.issuer, ""
    )
    client_id: str = _setting("VEIL_OIDC_CLIENT_ID", "the client that you registered there for your nodes", str, "")
    client_secret_file: Path | None = _setting(
        "VEIL_OIDC_CLIENT_SECRET_FILE", "a file with that client's secret; empty for a public client", Path, None
    )
    username_claim: str = _setting(
        "VEIL_OIDC_USERNAME_CLAIM", "the ID token's claim that names a person; choose one that people cannot set", str, "email"
    )
    groups_claim: str = _setting("VEIL_OIDC_GROUPS_CLAIM", "the ID token's claim that lists a person's groups", str, "groups")
    scopes: tuple[str, ...] = _setting(
        "VEIL_OIDC_SCOPES",
        "the scopes to ask for, comma separated; empty for those of email, profile, groups and offline_access that it offers",
        value.texts,
        (),
    )
    prompt: str = _setting(
        "VEIL_OIDC_PROMPT",
        "consent: each sign-in asks for the provider's consent page; off: none does; auto: where refresh tokens may need it",
        value.one_of("auto", "consent", "off"),
        "auto",
    )
    authorities: Path | None = _setting(
        "VEIL_OIDC_AUTHORITIES", "a file with the provider's certificate authorities; empty for the machine's", Path, None
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSettings:
    """One node's settings. Field order is the order of the reference page."""

    directory: Path = _setting("VEIL_DIR", "the node's directory: keys, store.db, journal.db, blobs, logs", Path)
    name: str = _setting("VEIL_NODE_NAME", "the node's name, as it publishes it in the registry")
    rpc_urls: tuple[str, ...] = _setting(
        "VEIL_CHAIN_RPC", "Ethereum JSON-RPC endpoints, comma separated: with three, the node detects one that lies", value.urls
    )
    contract: str = _setting("VEIL_CONTRACT_ADDRESS", "the VeilRegistry's address (the proxy)")
    contract_block: int = _setting("VEIL_CONTRACT_BLOCK", "the block in which the registry was deployed", int, 0)
    operator_keystore: str = _setting(
        "VEIL_OPERATOR_KEYSTORE",
        "what signs transactions: a JSON keystore, a file with a raw key, or a signing server (URL#ADDRESS); empty for "
        "VEIL_DIR/operator.key",
        str,
        "",
    )
    passphrase_file: Path | None = _setting(
        "VEIL_KEYSTORE_PASSPHRASE_FILE", "a file, readable by its owner only, with the keystore's passphrase", Path, None
    )
    peer_id: str = _setting("VEIL_NODE_PEERID", "the expected peer ID: the node refuses to start with another key", str, "")
    listen: str = _setting(
        "VEIL_LIBP2P_LISTEN",
        "the multiaddr that the mesh listens on; several, comma separated; /ip4/0.0.0.0/tcp/4001 for all interfaces",
        str,
        "/ip4/127.0.0.1/tcp/0",
    )
    announce: tuple[str, ...] = _setting(
        "VEIL_LIBP2P_ANNOUNCE",
        "multiaddrs at which others reach this node, comma separated; empty for the addresses that it listens on",
        value.texts,
        (),
    )
    bootstrap: tuple[str, ...] = _setting(
        "VEIL_LIBP2P_BOOTSTRAP",
        "multiaddrs with /p2p part, comma separated, for peers not yet known from the chain",
        value.texts,
        (),
    )
    mdns: str = _setting(
        "VEIL_LIBP2P_MDNS", "yes: find registered peers on this network segment by multicast", value.one_of("no", "yes"), "no"
    )
    public_key_file: Path | None = _setting(
        "VEIL_ZAMA_PUBLICKEY_FILE",
        "the epochs' FHE public keys, as `veil key public` writes them: an epoch with another key is refused",
        Path,
        None,
    )
    key_epochs: str = _setting(
        "VEIL_KEY_EPOCHS",
        "which key epochs the node uses; any: it consents to all that KEY_ADMIN publishes, and so trusts that account fully",
        value.one_of("consented", "any"),
        "consented",
    )
    api_listen: str = _setting("VEIL_API_LISTEN", "host:port of the API (TLS, bearer token)", str, "127.0.0.1:0")
    api_approvals: tuple[str, ...] = _setting(
        "VEIL_API_APPROVALS",
        "what the node's token and operators may approve in the console, comma separated: members (with the organisation's "
        "vote), datasets (programs on them); empty leaves both to commands on this machine",
        value.some_of("members", "datasets"),
        (),
    )
    api_names: tuple[str, ...] = _setting(
        "VEIL_API_NAMES",
        "names and addresses at which others reach the API, comma separated: the certificate has all, the kubeconfig the first",
        value.texts,
        (),
    )
    console_listen: tuple[str, int] | None = _setting(
        "VEIL_CONSOLE_LISTEN",
        "host:port of the console, for people who use only a browser (TLS); empty for none",
        value.listen_address,
        None,
    )
    console_certificate: Path | None = _setting(
        "VEIL_CONSOLE_CERTIFICATE",
        "a PEM file with a certificate for VEIL_API_NAMES that browsers trust, and its key; empty for the API's certificate",
        Path,
        None,
    )
    runtime: str = _setting(
        "VEIL_RUNTIME",
        "containerd, docker (dockerd or podman), kubernetes (pods beside the node's own) or process (no isolation)",
        value.one_of("containerd", "docker", "kubernetes", "process"),
        "containerd",
    )
    containerd_socket: Path = _setting(
        "VEIL_CONTAINERD_SOCKET", "containerd's socket", Path, Path("/run/containerd/containerd.sock")
    )
    containerd_namespace: str = _setting(
        "VEIL_CONTAINERD_NAMESPACE", "the containerd namespace of this node's containers", str, "veil"
    )
    containerd_snapshotter: str = _setting("VEIL_CONTAINERD_SNAPSHOTTER", "containerd's snapshotter", str, "overlayfs")
    runc_root: str = _setting("VEIL_RUNC_ROOT", "runc's state directory; empty for its default", str, "")
    cgroup_parent: str = _setting("VEIL_CGROUP_PARENT", "the cgroup below which containers live", str, "/veil")
    docker_socket: Path = _setting(
        "VEIL_DOCKER_SOCKET",
        "the Docker API's socket; a new node with this setting and no VEIL_RUNTIME runs its containers there",
        Path,
        Path("/var/run/docker.sock"),
    )
    registry_credentials: Path | None = _setting(
        "VEIL_REGISTRY_CREDENTIALS",
        "logins of image registries, for this operator's own namespaces: a file as docker login writes it, mode 0600",
        Path,
        None,
    )
    registry_credentials_shared: str = _setting(
        "VEIL_REGISTRY_CREDENTIALS_SHARED",
        "yes: workloads of every namespace may pull images with these logins",
        value.one_of("no", "yes"),
        "no",
    )
    registry_hosts: tuple[str, ...] = _setting(
        "VEIL_REGISTRY_HOSTS",
        "image registries that workloads of every namespace may use besides public ones: names, *.names, addresses and networks, "
        "comma separated, or * for all",
        value.hosts,
        (),
    )
    image_signers: tuple[Path, ...] = _setting(
        "VEIL_IMAGE_SIGNERS",
        "files with a cosign public key or a sigstore identity each, comma separated: an image starts on this node only if "
        "one of these signers has signed it; empty for all images",
        value.paths,
        (),
    )
    runtimes: tuple[tuple[str, str], ...] = _setting(
        "VEIL_RUNTIMES",
        "runtime classes that workloads may ask for, and the program for each, the weakest first: runc,gvisor=/usr/bin/runsc; "
        "the first is the default",
        value.runtimes,
        (),
    )
    runtime_least: str = _setting(
        "VEIL_RUNTIME_LEAST",
        "the weakest class of VEIL_RUNTIMES that any workload gets on this node; empty to allow all",
        str,
        "",
    )
    image_max_gib: int = _setting(
        "VEIL_IMAGE_MAX_GIB",
        "the largest image that workloads may bring to this machine's disk, unpacked; with containerd",
        value.between(1, 4096),
        64,
    )
    host_paths: tuple[Path, ...] = _setting(
        "VEIL_HOST_PATHS", "paths of this machine that workloads may mount, exactly these, comma separated", value.paths, ()
    )
    host_ports: tuple[range, ...] = _setting(
        "VEIL_HOST_PORTS",
        "ports of this machine that workloads of every namespace may have as hostPort: 8080, 30000-32767, comma separated",
        value.ports,
        (),
    )
    host_network: str = _setting(
        "VEIL_HOST_NETWORK",
        "yes: workloads of every namespace may have this machine's own network",
        value.one_of("no", "yes"),
        "no",
    )
    host_pid: str = _setting(
        "VEIL_HOST_PID",
        "yes: workloads of every namespace may see the processes of this machine, and kill them as root (hostPID)",
        value.one_of("no", "yes"),
        "no",
    )
    host_ipc: str = _setting(
        "VEIL_HOST_IPC",
        "yes: workloads of every namespace may share memory with the processes of this machine (hostIPC)",
        value.one_of("no", "yes"),
        "no",
    )
    strangers_as_root: str = _setting(
        "VEIL_STRANGERS_AS_ROOT",
        "where containerd cannot give user namespaces (before Linux 6.3), root in a container is this machine's root. no: "
        "accept only this operator's workloads there; yes: those of other organisations too; empty: as yes, with a warning",
        value.one_of("no", "yes"),
        "",
    )
    nfs_mounts: tuple[tuple[str, Path], ...] = _setting(
        "VEIL_NFS_MOUNTS",
        "directories of NFS servers that this machine has mounted, for this operator's own namespaces: "
        "192.0.2.10:/export/films=/mnt/films, comma separated",
        value.mounts,
        (),
    )
    datasets: Path | None = _setting(
        "VEIL_DATASETS",
        "a YAML file with this node's datasets and their rules; empty for datasets.yaml in the node's directory, if it exists",
        Path,
        None,
    )
    grace_max_s: int = _setting(
        "VEIL_GRACE_MAX_S",
        "the longest time that a container gets to stop, whatever terminationGracePeriodSeconds its workload asks for",
        value.between(0, 3600),
        3600,
    )
    git_paths: tuple[Path, ...] = _setting(
        "VEIL_GIT_PATHS",
        "folders of this machine whose Git repositories a GitSource may read (file://), comma separated",
        value.paths,
        (),
    )
    git_hosts: tuple[str, ...] = _setting(
        "VEIL_GIT_HOSTS",
        "servers that a GitSource may read from besides public ones: names, *.names, addresses and networks, comma "
        "separated, or * for all",
        value.hosts,
        (),
    )
    cni_plugins: Path = _setting("VEIL_CNI_PLUGINS", "where the CNI plugins are", Path, Path("/usr/lib/cni"))
    network_subnet: IPv4Network = _setting(
        "VEIL_NETWORK_SUBNET",
        "IPv4 addresses of the containers' gateway, and of containers that get none of VEIL_POD_NETWORK",
        IPv4Network,
        IPv4Network("10.88.0.0/24"),
    )
    pod_network: IPv4Network | None = _setting(
        "VEIL_POD_NETWORK",
        f"a private /12, the same on all nodes, for Pod addresses across nodes; new nodes get {value.USUAL_POD_NETWORK}",
        value.pod_network,
        None,
    )
    network_allow: tuple[value.Destination, ...] = _setting(
        "VEIL_NETWORK_ALLOW",
        "private addresses that instances of this operator's own namespaces may reach: 10.0.0.5:5432, 10.0.1.0/24:tcp:80, "
        "192.168.1.7, comma separated",
        value.destinations,
        (),
    )
    services_listen: str = _setting(
        "VEIL_SERVICES_LISTEN",
        "host:port at which other nodes' instances reach those here by name, [::]:4002 for IPv6 as well; port 0 picks a free one",
        value.place,
        "0.0.0.0:0",
    )
    site_ports: value.SitePorts = _setting(
        "VEIL_SITE_PORTS",
        "ports of this machine at which clients reach sites of its operator's namespaces: one for HTTP, one for HTTPS",
        value.site_ports,
        value.SitePorts(80, 443),
    )
    site_certificate: tuple[Path, ...] = _setting(
        "VEIL_SITE_CERTIFICATE",
        "files with a certificate, its chain and its key, for sites that name no Secret; read again when they change",
        value.paths,
        (),
    )
    acme_directory: str = _setting(
        "VEIL_ACME_DIRECTORY",
        "the directory of an ACME server that issues certificates for sites, such as Let's Encrypt's; by setting it you "
        "accept the server's terms",
        value.url,
        "",
    )
    acme_authorities: Path | None = _setting(
        "VEIL_ACME_AUTHORITIES",
        "a file with the certificate authorities of that server; empty for the machine's",
        Path,
        None,
    )
    capacity_share: float = _setting(
        "VEIL_CAPACITY_SHARE", "the share of the machine that this node uses (for several nodes on one machine)", value.share, 1.0
    )
    capacity_cpus: int = _setting(
        "VEIL_CAPACITY_CPUS", "the most processors that this node uses; 0 for its whole share", value.count, 0
    )
    capacity_memory_gib: int = _setting(
        "VEIL_CAPACITY_MEMORY_GIB",
        "the most memory that this node and its containers use; 0 for its whole share",
        value.count,
        0,
    )
    capacity_disk_gib: int = _setting(
        "VEIL_CAPACITY_DISK_GIB",
        "the most disk space that this node promises to containers; 0 for its whole share",
        value.count,
        0,
    )
    secret_reserve_percent: int = _setting(
        "VEIL_SECRET_RESERVE_PERCENT",
        f"the node hides a secret part of its size from other organisations, drawn once up to this percentage "
        f"(at most {RESERVE_MAX_PERCENT}); 0 draws none. See docs/concepts/privacy.md",
        value.at_most(RESERVE_MAX_PERCENT),
        0,
    )
    evaluator_threads: int = _setting(
        "VEIL_EVALUATOR_THREADS",
        "threads of the evaluator; 0 for one per core (use fewer with several nodes on one machine)",
        value.count,
        0,
    )
    evaluator_engine: str = _setting(
        "VEIL_EVALUATOR_ENGINE",
        "`kernel`: Veil's kernel evaluates, and Concrete checks it. `concrete`: Concrete alone, in twice the time or more",
        value.one_of("kernel", "concrete"),
        "kernel",
    )
    labels: tuple[tuple[str, str], ...] = _setting(
        "VEIL_NODE_LABELS", "up to 16 labels that workloads select nodes by: name=value, comma separated", value.labels, ()
    )
    taints: tuple[tuple[str, str], ...] = _setting(
        "VEIL_NODE_TAINTS",
        "taints that a workload must tolerate to be placed on this node: name=value, comma separated",
        value.taints,
        (),
    )
    priority: int = _setting(
        "VEIL_NODE_PRIORITY",
        "for the policy PriorityRoundRobin: 0 (first) to 2; encrypted, but placements reveal the class, and what a node has "
        "free if it alone is in the best class",
        value.at_most(2),
        1,
    )
    cost: int = _setting(
        "VEIL_NODE_COST",
        "for the policy LowestCost: 0 to 1000, in the unit the cluster agreed on; encrypted, but placements reveal the "
        "cheapest node, and what it has free",
        value.at_most(1000),
        1000,
    )
    latencies_ms: tuple[tuple[str, float], ...] = _setting(
        "VEIL_NODE_LATENCIES",
        "for the policy LowestLatency: region=milliseconds, comma separated; encrypted, but placements reveal the nearest "
        "node, and what it has free",
        value.latencies,
        (),
    )
    owners: tuple[str, ...] = _setting(
        "VEIL_ALLOWED_OWNERS",
        "accounts whose workloads this node accepts besides its operator's, comma separated; empty for all",
        value.accounts,
        (),
    )
    quota: int = _setting(
        "VEIL_NODE_QUOTA", "the most replicas that this node accepts from one owner; 0 for any number", value.count, 0
    )
    instances: int = _setting(
        "VEIL_NODE_INSTANCES",
        "the most instances on this node, including those that are stopping; 0 for any number",
        value.count,
        0,
    )
    hours: tuple[tuple[int, int], ...] = _setting(
        "VEIL_HOURS",
        "when this node works, by the machine's clock: 22:00-06:00, comma separated; at other times it accepts no new "
        "replicas and moves its replicas away; empty for always",
        value.hours,
        (),
    )
    preset: str = _setting(
        "VEIL_PRESET",
        "timeouts and intervals: lan or wan; or dev, which also lifts the limits on asking this node",
        value.one_of("dev", "lan", "wan"),
        "lan",
    )
    finality: str = _setting(
        "VEIL_FINALITY",
        "how final a placement's block must be before the replica starts: finalized takes about 15 minutes on Ethereum and "
        "about 20 on rollups; use latest on chains that have only that (QBFT, clique)",
        value.one_of("latest", "safe", "finalized"),
        "finalized",
    )
    chain_idle_s: int = _setting(
        "VEIL_CHAIN_IDLE_S",
        "the fewest seconds between polls for new blocks while none is expected; 0: once for each block",
        value.between(0, 30),
        0,
    )
    chain_compare_s: int = _setting(
        "VEIL_CHAIN_COMPARE_S", "seconds between comparisons of several endpoints; 0: every ten blocks", value.between(0, 3600), 0
    )
    chain_fee_max_wei: int | None = _setting(
        FEE_MAX,
        "the most that a transaction of the node or of a command may cost, in ether or gwei: 0.05ether; empty for 10,000 gwei "
        "for each unit of its gas",
        value.fee,
        None,
    )
    capture: Path | None = _setting(
        "VEIL_MESH_CAPTURE", "a file that records everything sent to other nodes, in sealed form (for audits)", Path, None
    )
    otlp_endpoint: str = _setting(
        "VEIL_OTLP_ENDPOINT",
        "an OpenTelemetry collector that receives traces of this node's placement rounds, http://host:4318; needs Veil's "
        "extra `traces`",
        value.url,
        "",
    )
    log_format: str = _setting("VEIL_LOG_FORMAT", "the log format: text or json", value.one_of("text", "json"), "text")
    mesh: MeshLimits = field(default=MeshLimits())
    kubernetes: KubernetesSettings = field(default=KubernetesSettings())
    backups: BackupSettings = field(default=BackupSettings())
    oidc: OidcSettings = field(default=OidcSettings())


_GROUPS = {
    "": NodeSettings,
    "mesh": MeshLimits,
    "kubernetes": KubernetesSettings,
    "backups": BackupSettings,
    "oidc": OidcSettings,
}


def read_env_file(path: Path) -> dict[str, str]:
    """The lines ``NAME=value`` in ``path``, if there is one."""
    return env_lines(path).values


def env_lines(path: Path) -> env_file.EnvFile:
    """Returns the values in ``path``, and what is wrong with its other lines. Raises ConfigInvalid if it is unreadable."""
    return env_file.read(path, settings_by_variable())


def settings_by_variable() -> "dict[str, tuple[str, Field[Any]]]":
    """Every setting by its variable: which group of NodeSettings it is in ("" for none), and its field there."""
    return {item.metadata["variable"]: (group, item) for group, kind in _GROUPS.items() for item in fields(kind) if item.metadata}


def unknown_variables(environment: Mapping[str, str] | None = None) -> list[str]:
    """A sentence for each VEIL_… in the environment that means nothing: somebody may have mistyped a setting."""
    return [_unknown(name) for name in _strays(os.environ if environment is None else environment)]


def _strays(environment: Mapping[str, str]) -> list[str]:
    taken = {*settings_by_variable(), *NO_SETTINGS}
    own = [name for name, text in environment.items() if name.startswith("VEIL_") and not _OF_SERVICES.search(f"{name}={text}")]
    return sorted(name for name in own if name not in taken and not name.startswith(_OF_TESTS))


def _unknown(name: str) -> str:
    near = difflib.get_close_matches(name, settings_by_variable(), 1, 0.8)
    return f"{name}: no such setting" + (f"; did you mean {near[0]}?" if near else "")


def _lost_limits(file: env_file.EnvFile, environment: Mapping[str, str]) -> Iterator[str]:
    """Yields a sentence for each limit that the environment empties or misspells."""
    for name in env_file.LIMITS:
        if file.values.get(name, "") not in ("", "0") and environment.get(name) == "":
            yield f"{name}: is empty in the environment, which would lift the limit of {file.places[name]}: remove one of them"
    for name in _strays(environment):
        if environment[name] and env_file.meant(name, settings_by_variable()) in env_file.LIMITS:
            yield f"in the environment, {_unknown(name)}"


def load_settings(directory: Path, environment: Mapping[str, str] | None = None) -> NodeSettings:
    """The settings of the node in ``directory`` (whatever VEIL_DIR says): the environment first, then ``node.env``.

    Raises ConfigInvalid, naming every variable that is missing, unknown or wrong, and every limit that would be lost.
    """
    environment = os.environ if environment is None else environment
    known = settings_by_variable()
    file = env_lines(directory / ENV_FILE)
    wrong = [f"{place}: {_unknown(name)}" for name, place in file.places.items() if name not in known]
    wrong += [*file.refused, *_lost_limits(file, environment)]
    values = file.values | {name: value for name, value in environment.items() if name in known} | {"VEIL_DIR": str(directory)}
    parsed: dict[str, dict[str, Any]] = {group: {} for group in _GROUPS}
    for variable, (group, item) in known.items():
        if values.get(variable, "") == "":
            if item.default is MISSING:
                wrong.append(f"{variable}: not set ({item.metadata['doc']})")
            continue
        place = "" if variable in environment or variable not in file.places else f"{file.places[variable]}: "
        try:
            parsed[group][item.name] = item.metadata["parse"](values[variable])
        except ValueError as error:
            wrong.append(f"{place}{variable}: {values[variable]!r} {error}")
        if variable in env_file.LIMITS and parsed[group].get(item.name) == ():
            wrong.append(f"{place}{variable}: {values[variable]!r} names nothing, and so sets no limit: fill it in, or remove it")
    if parsed[""].get("secret_reserve_percent") and parsed[""].get("runtime") == "kubernetes":
        wrong.append("VEIL_SECRET_RESERVE_PERCENT: a Kubernetes member's placeholders would reveal a reserve: remove the setting")
    if parsed["oidc"].get("issuer") and not parsed["oidc"].get("client_id"):
        wrong.append("VEIL_OIDC_CLIENT_ID: not set, and VEIL_OIDC_ISSUER needs it")
    if wrong:
        raise ConfigInvalid("\n".join(wrong), hint=f"set them in the environment or in {directory / ENV_FILE}")
    if "docker_socket" in parsed[""] and "runtime" not in parsed[""] and _may_choose_docker(directory):
        parsed[""]["runtime"] = "docker"
    return NodeSettings(**parsed[""], **{group: kind(**parsed[group]) for group, kind in _GROUPS.items() if group})


def fee_max_of_environment() -> int | None:
    """Returns VEIL_CHAIN_FEE_MAX in wei, for a command that has no node's directory. Raises ConfigInvalid."""
    text = os.environ.get(FEE_MAX, "")
    try:
        return value.fee(text) if text else None
    except ValueError as error:
        raise ConfigInvalid(f"{FEE_MAX}: {text!r} {error}", hint="correct it in the environment") from error


def _may_choose_docker(directory: Path) -> bool:
    """A node that has begun with containerd goes on with it: its containers are there."""
    return docker_files(directory).exists() or not (directory / "journal.db").exists()


def docker_files(directory: Path) -> Path:
    """What the docker runtime keeps of the node in ``directory``; there from the first start on."""
    return directory / "docker"


def write_settings(directory: Path, values: Mapping[str, str]) -> None:
    """Write ``node.env``; only known settings are taken."""
    if unknown := sorted(values.keys() - settings_by_variable().keys()):
        raise ConfigInvalid(f"no such setting: {', '.join(unknown)}")
    (directory / ENV_FILE).write_text("".join(f"{name}={value}\n" for name, value in values.items()))
