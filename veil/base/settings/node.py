"""Declares every VEIL_* setting of a node, with its type and its documentation.

Secrets are never settings: only paths to files are.
"""

from dataclasses import Field, dataclass, field, fields
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from veil.base.settings import values as value
from veil.base.settings.groups import BackupSettings, KubernetesSettings, MeshLimits, OidcSettings, setting

FEE_MAX = "VEIL_CHAIN_FEE_MAX"

RESERVE_MAX_PERCENT = 50
RESERVE_PROPOSED_PERCENT = 10
"""A secret reserve of twice this size costs twice as much, and hides less than one bit more."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSettings:
    """One node's settings. Field order is the order of the reference page."""

    directory: Path = setting("VEIL_DIR", "the node's directory: keys, store.db, journal.db, blobs, logs", Path)
    name: str = setting("VEIL_NODE_NAME", "the node's name, as it publishes it in the registry")
    rpc_urls: tuple[str, ...] = setting(
        "VEIL_CHAIN_RPC", "Ethereum JSON-RPC endpoints, comma separated: with three, the node detects one that lies", value.urls
    )
    contract: str = setting("VEIL_CONTRACT_ADDRESS", "the VeilRegistry's address (the proxy)")
    contract_block: int = setting("VEIL_CONTRACT_BLOCK", "the block in which the registry was deployed", value.whole_number, 0)
    operator_keystore: str = setting(
        "VEIL_OPERATOR_KEYSTORE",
        "what signs transactions: a JSON keystore, a file with a raw key, or a signing server (URL#ADDRESS); empty for "
        "VEIL_DIR/operator.key",
        str,
        "",
    )
    passphrase_file: Path | None = setting(
        "VEIL_KEYSTORE_PASSPHRASE_FILE", "a file, readable by its owner only, with the keystore's passphrase", Path, None
    )
    peer_id: str = setting("VEIL_NODE_PEERID", "the expected peer ID: the node refuses to start with another key", str, "")
    listen: str = setting(
        "VEIL_LIBP2P_LISTEN",
        "the multiaddr that the mesh listens on; several, comma separated; /ip4/0.0.0.0/tcp/4001 for all interfaces",
        str,
        "/ip4/127.0.0.1/tcp/0",
    )
    announce: tuple[str, ...] = setting(
        "VEIL_LIBP2P_ANNOUNCE",
        "multiaddrs at which others reach this node, comma separated; empty for the addresses that it listens on; one that ends "
        "in /https opens a tunnel at its port",
        value.texts,
        (),
    )
    bootstrap: tuple[str, ...] = setting(
        "VEIL_LIBP2P_BOOTSTRAP",
        "multiaddrs with /p2p part, comma separated, for peers not yet known from the chain",
        value.texts,
        (),
    )
    mdns: str = setting(
        "VEIL_LIBP2P_MDNS", "yes: find registered peers on this network segment by multicast", value.one_of("no", "yes"), "no"
    )
    public_key_file: Path | None = setting(
        "VEIL_ZAMA_PUBLICKEY_FILE",
        "the epochs' FHE public keys, as `veil key public` writes them: an epoch with another key is refused",
        Path,
        None,
    )
    key_epochs: str = setting(
        "VEIL_KEY_EPOCHS",
        "which key epochs the node uses; any: it consents to all that KEY_ADMIN publishes, and so trusts that account fully",
        value.one_of("consented", "any"),
        "consented",
    )
    api_listen: str = setting("VEIL_API_LISTEN", "host:port of the API (TLS, bearer token)", str, "127.0.0.1:0")
    api_approvals: tuple[str, ...] = setting(
        "VEIL_API_APPROVALS",
        "what the node's token and operators may approve in the console, comma separated: members (with the organisation's "
        "vote), datasets (their programs and results); empty leaves both to commands on this machine",
        value.some_of("members", "datasets"),
        (),
    )
    api_names: tuple[str, ...] = setting(
        "VEIL_API_NAMES",
        "names and addresses at which others reach the API, comma separated: the certificate has all, the kubeconfig the first",
        value.texts,
        (),
    )
    console_listen: tuple[str, int] | None = setting(
        "VEIL_CONSOLE_LISTEN",
        "host:port of the console, for people who use only a browser (TLS); empty for none",
        value.listen_address,
        None,
    )
    console_certificate: Path | None = setting(
        "VEIL_CONSOLE_CERTIFICATE",
        "a PEM file with a certificate for VEIL_API_NAMES that browsers trust, and its key; empty for the API's certificate",
        Path,
        None,
    )
    runtime: str = setting(
        "VEIL_RUNTIME",
        "containerd, docker (dockerd or podman), kubernetes (pods beside the node's own) or process (no isolation)",
        value.one_of("containerd", "docker", "kubernetes", "process"),
        "containerd",
    )
    containerd_socket: Path = setting(
        "VEIL_CONTAINERD_SOCKET", "containerd's socket", Path, Path("/run/containerd/containerd.sock")
    )
    containerd_namespace: str = setting(
        "VEIL_CONTAINERD_NAMESPACE", "the containerd namespace of this node's containers", str, "veil"
    )
    containerd_snapshotter: str = setting("VEIL_CONTAINERD_SNAPSHOTTER", "containerd's snapshotter", str, "overlayfs")
    runc_root: str = setting("VEIL_RUNC_ROOT", "runc's state directory; empty for its default", str, "")
    cgroup_parent: str = setting("VEIL_CGROUP_PARENT", "the cgroup below which containers live", str, "/veil")
    docker_socket: Path = setting(
        "VEIL_DOCKER_SOCKET",
        "the Docker API's socket; a new node with this setting and no VEIL_RUNTIME runs its containers there",
        Path,
        Path("/var/run/docker.sock"),
    )
    registry_credentials: Path | None = setting(
        "VEIL_REGISTRY_CREDENTIALS",
        "logins of image registries, for this operator's own namespaces: a file as docker login writes it, mode 0600",
        Path,
        None,
    )
    registry_credentials_shared: str = setting(
        "VEIL_REGISTRY_CREDENTIALS_SHARED",
        "yes: workloads of every namespace may pull images with these logins",
        value.one_of("no", "yes"),
        "no",
    )
    registry_hosts: tuple[str, ...] = setting(
        "VEIL_REGISTRY_HOSTS",
        "image registries that workloads of every namespace may use besides public ones: names, *.names, addresses and networks, "
        "comma separated, or * for all",
        value.hosts,
        (),
    )
    registry_mirrors: tuple[tuple[str, str], ...] = setting(
        "VEIL_REGISTRY_MIRRORS",
        "mirrors that the node asks in this order before an image's registry, comma separated: docker.io=https://mirror.example, "
        "or *=URL for all other registries; with containerd",
        value.mirrors,
        (),
    )
    image_signers: tuple[Path, ...] = setting(
        "VEIL_IMAGE_SIGNERS",
        "files with a cosign public key or a sigstore identity each, comma separated: an image starts on this node only if "
        "one of these signers has signed it; empty for all images",
        value.paths,
        (),
    )
    runtimes: tuple[tuple[str, str], ...] = setting(
        "VEIL_RUNTIMES",
        "runtime classes that workloads may ask for, and the program for each, the weakest first: runc,gvisor=/usr/bin/runsc; "
        "the first is the default",
        value.runtimes,
        (),
    )
    runtime_least: str = setting(
        "VEIL_RUNTIME_LEAST",
        "the weakest class of VEIL_RUNTIMES that any workload gets on this node; empty to allow all",
        str,
        "",
    )
    image_max_gib: int = setting(
        "VEIL_IMAGE_MAX_GIB",
        "the largest image that workloads may bring to this machine's disk, unpacked; with containerd",
        value.between(1, 4096),
        64,
    )
    host_paths: tuple[Path, ...] = setting(
        "VEIL_HOST_PATHS", "paths of this machine that workloads may mount, exactly these, comma separated", value.paths, ()
    )
    cdi_dirs: tuple[Path, ...] = setting(
        "VEIL_CDI_DIRS",
        "folders with the CDI files that describe GPUs, comma separated; a later folder has precedence",
        value.paths,
        (Path("/etc/cdi"), Path("/var/run/cdi")),
    )
    host_ports: tuple[range, ...] = setting(
        "VEIL_HOST_PORTS",
        "ports of this machine that workloads of every namespace may have as hostPort: 8080, 30000-32767, comma separated",
        value.ports,
        (),
    )
    host_network: str = setting(
        "VEIL_HOST_NETWORK",
        "yes: workloads of every namespace may have this machine's own network",
        value.one_of("no", "yes"),
        "no",
    )
    host_pid: str = setting(
        "VEIL_HOST_PID",
        "yes: workloads of every namespace may see the processes of this machine, and kill them as root (hostPID)",
        value.one_of("no", "yes"),
        "no",
    )
    host_ipc: str = setting(
        "VEIL_HOST_IPC",
        "yes: workloads of every namespace may share memory with the processes of this machine (hostIPC)",
        value.one_of("no", "yes"),
        "no",
    )
    strangers_as_root: str = setting(
        "VEIL_STRANGERS_AS_ROOT",
        "where containerd cannot give user namespaces (before Linux 6.3), root in a container is this machine's root. no: "
        "accept only this operator's workloads there; yes: those of other organisations too; empty: as yes, with a warning",
        value.one_of("no", "yes"),
        "",
    )
    nfs_mounts: tuple[tuple[str, Path], ...] = setting(
        "VEIL_NFS_MOUNTS",
        "directories of NFS servers that this machine has mounted, for this operator's own namespaces: "
        "192.0.2.10:/export/films=/mnt/films, comma separated",
        value.mounts,
        (),
    )
    datasets: Path | None = setting(
        "VEIL_DATASETS",
        "a YAML file with this node's datasets and their rules; empty for datasets.yaml in the node's directory, if it exists",
        Path,
        None,
    )
    grace_max_s: int = setting(
        "VEIL_GRACE_MAX_S",
        "the longest time that a container gets to stop, whatever terminationGracePeriodSeconds its workload asks for",
        value.between(0, 3600),
        3600,
    )
    git_paths: tuple[Path, ...] = setting(
        "VEIL_GIT_PATHS",
        "folders of this machine whose Git repositories a GitSource may read (file://), comma separated",
        value.paths,
        (),
    )
    git_hosts: tuple[str, ...] = setting(
        "VEIL_GIT_HOSTS",
        "servers that a GitSource may read from besides public ones: names, *.names, addresses and networks, comma "
        "separated, or * for all",
        value.hosts,
        (),
    )
    cni_plugins: Path = setting("VEIL_CNI_PLUGINS", "where the CNI plugins are", Path, Path("/usr/lib/cni"))
    network_subnet: IPv4Network = setting(
        "VEIL_NETWORK_SUBNET",
        "IPv4 addresses of the containers' gateway, and of containers that get none of VEIL_POD_NETWORK",
        IPv4Network,
        IPv4Network("10.88.0.0/24"),
    )
    pod_network: IPv4Network | None = setting(
        "VEIL_POD_NETWORK",
        f"a private /12, the same on all nodes, for Pod addresses across nodes; new nodes get {value.USUAL_POD_NETWORK}",
        value.pod_network,
        None,
    )
    network_allow: tuple[value.Destination, ...] = setting(
        "VEIL_NETWORK_ALLOW",
        "private addresses that Pods of this operator's own namespaces may reach: 10.0.0.5:5432, 10.0.1.0/24:tcp:80, "
        "192.168.1.7, comma separated",
        value.destinations,
        (),
    )
    services_listen: str = setting(
        "VEIL_SERVICES_LISTEN",
        "host:port at which other nodes' Pods reach those here by name, [::]:4002 for IPv6 as well; port 0 picks a free one",
        value.place,
        "0.0.0.0:0",
    )
    site_ports: value.SitePorts = setting(
        "VEIL_SITE_PORTS",
        "ports of this machine at which clients reach sites of its operator's namespaces: one for HTTP, one for HTTPS",
        value.site_ports,
        value.SitePorts(80, 443),
    )
    site_certificate: tuple[Path, ...] = setting(
        "VEIL_SITE_CERTIFICATE",
        "files with a certificate, its chain and its key, for the tunnel and sites that name no Secret; read again on change",
        value.paths,
        (),
    )
    acme_directory: str = setting(
        "VEIL_ACME_DIRECTORY",
        "the directory of an ACME server that issues certificates for sites, such as Let's Encrypt's; by setting it you "
        "accept the server's terms",
        value.url,
        "",
    )
    acme_authorities: Path | None = setting(
        "VEIL_ACME_AUTHORITIES",
        "a file with the certificate authorities of that server; empty for the machine's",
        Path,
        None,
    )
    capacity_share: float = setting(
        "VEIL_CAPACITY_SHARE", "the share of the machine that this node uses (for several nodes on one machine)", value.share, 1.0
    )
    capacity_cpus: int = setting(
        "VEIL_CAPACITY_CPUS", "the most processors that this node uses; 0 for its whole share", value.count, 0
    )
    capacity_memory_gib: int = setting(
        "VEIL_CAPACITY_MEMORY_GIB",
        "the most memory that this node and its containers use; 0 for its whole share",
        value.count,
        0,
    )
    capacity_disk_gib: int = setting(
        "VEIL_CAPACITY_DISK_GIB",
        "the most disk space that this node promises to containers; 0 for its whole share",
        value.count,
        0,
    )
    secret_reserve_percent: int = setting(
        "VEIL_SECRET_RESERVE_PERCENT",
        f"the node hides a secret part of its size from other organisations, drawn once up to this percentage "
        f"(at most {RESERVE_MAX_PERCENT}); 0 draws none. See docs/concepts/privacy.md",
        value.at_most(RESERVE_MAX_PERCENT),
        0,
    )
    evaluator_threads: int = setting(
        "VEIL_EVALUATOR_THREADS",
        "threads of the evaluator; 0 for one per core (use fewer with several nodes on one machine)",
        value.count,
        0,
    )
    evaluator_engine: str = setting(
        "VEIL_EVALUATOR_ENGINE",
        "`kernel`: Veil's kernel evaluates, and Concrete checks it. `concrete`: Concrete alone, in twice the time or more",
        value.one_of("kernel", "concrete"),
        "kernel",
    )
    labels: tuple[tuple[str, str], ...] = setting(
        "VEIL_NODE_LABELS", "up to 16 labels that workloads select nodes by: name=value, comma separated", value.labels, ()
    )
    taints: tuple[tuple[str, str], ...] = setting(
        "VEIL_NODE_TAINTS",
        "taints that a workload must tolerate to be placed on this node: name=value, comma separated",
        value.taints,
        (),
    )
    priority: int = setting(
        "VEIL_NODE_PRIORITY",
        "for the policy PriorityRoundRobin: 0 (first) to 2; encrypted, but placements reveal the class, and what a node has "
        "free if it alone is in the best class",
        value.at_most(2),
        1,
    )
    cost: int = setting(
        "VEIL_NODE_COST",
        "for the policy LowestCost: 0 to 1000, in the unit the cluster agreed on; encrypted, but placements reveal the "
        "cheapest node, and what it has free",
        value.at_most(1000),
        1000,
    )
    latencies_ms: tuple[tuple[str, float], ...] = setting(
        "VEIL_NODE_LATENCIES",
        "for the policy LowestLatency: region=milliseconds, comma separated; encrypted, but placements reveal the nearest "
        "node, and what it has free",
        value.latencies,
        (),
    )
    owners: tuple[str, ...] = setting(
        "VEIL_ALLOWED_OWNERS",
        "accounts whose namespaces this node accepts besides its operator's, comma separated; empty for all",
        value.accounts,
        (),
    )
    quota: int = setting(
        "VEIL_NODE_QUOTA",
        "the most replicas that this node accepts from one owner's namespaces; 0 for any number",
        value.count,
        0,
    )
    instances: int = setting(
        "VEIL_NODE_INSTANCES",
        "the most Pods on this node, including those that are stopping; 0 for any number",
        value.count,
        0,
    )
    hours: tuple[tuple[int, int], ...] = setting(
        "VEIL_HOURS",
        "when this node works, by the machine's clock: 22:00-06:00, comma separated; at other times it accepts no new "
        "replicas and moves its replicas away; empty for always",
        value.hours,
        (),
    )
    preset: str = setting(
        "VEIL_PRESET",
        "timeouts and intervals: lan or wan; or dev, which also lifts the limits on asking this node",
        value.one_of("dev", "lan", "wan"),
        "lan",
    )
    finality: str = setting(
        "VEIL_FINALITY",
        "how final a placement's block must be before the replica starts: finalized takes about 15 minutes on Ethereum and "
        "about 20 on rollups; use latest on chains that have only that (QBFT, clique)",
        value.one_of("latest", "safe", "finalized"),
        "finalized",
    )
    chain_idle_s: int = setting(
        "VEIL_CHAIN_IDLE_S",
        "the fewest seconds between polls for new blocks while none is expected; 0: once for each block",
        value.between(0, 30),
        0,
    )
    chain_compare_s: int = setting(
        "VEIL_CHAIN_COMPARE_S", "seconds between comparisons of several endpoints; 0: every ten blocks", value.between(0, 3600), 0
    )
    chain_fee_max_wei: int | None = setting(
        FEE_MAX,
        "the most that a transaction of the node or of a command may cost, in ether or gwei: 0.05ether; empty for 10,000 gwei "
        "for each unit of its gas",
        value.fee,
        None,
    )
    capture: Path | None = setting(
        "VEIL_MESH_CAPTURE", "a file that records everything sent to other nodes, in sealed form (for audits)", Path, None
    )
    otlp_endpoint: str = setting(
        "VEIL_OTLP_ENDPOINT",
        "an OpenTelemetry collector that receives traces of this node's placement rounds, http://host:4318; needs Veil's "
        "extra `traces`",
        value.url,
        "",
    )
    log_format: str = setting("VEIL_LOG_FORMAT", "the log format: text or json", value.one_of("text", "json"), "text")
    mesh: MeshLimits = field(default=MeshLimits())
    kubernetes: KubernetesSettings = field(default=KubernetesSettings())
    backups: BackupSettings = field(default=BackupSettings())
    oidc: OidcSettings = field(default=OidcSettings())


GROUPS = {
    "": NodeSettings,
    "mesh": MeshLimits,
    "kubernetes": KubernetesSettings,
    "backups": BackupSettings,
    "oidc": OidcSettings,
}


def settings_by_variable() -> dict[str, tuple[str, Field[Any]]]:
    """Every setting by its variable: which group of NodeSettings it is in ("" for none), and its field there."""
    return {item.metadata["variable"]: (group, item) for group, kind in GROUPS.items() for item in fields(kind) if item.metadata}
