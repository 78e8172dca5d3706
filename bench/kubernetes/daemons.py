"""How each program of Kubernetes is started. Relative paths are in the cluster's directory.

Rate limits, periods and admission are Kubernetes' defaults. Two choices make it faster than an installed cluster: etcd does not
wait for the disk, and no leader is elected.
"""

import json
from collections.abc import Mapping
from ipaddress import IPv4Network
from pathlib import Path

from bench.kubernetes.machine import KubernetesMachine

PODS = IPv4Network("10.212.0.0/16")
SERVICES = IPv4Network("10.213.0.0/16")
PAUSE_IMAGE = "localhost/pause:1"
CNI_PLUGINS = Path("/usr/lib/cni")
MAX_PODS = 200
_VOLUME_PLUGINS = "/var/lib/volume-plugins"
"""The default is below /usr, where it would stay."""


def start_api_server(control: KubernetesMachine) -> None:
    """With its etcd."""
    control.start("etcd", "--data-dir=/var/lib/etcd", "--unsafe-no-fsync", "--logger=zap", "--log-level=warn")
    options = {
        "etcd-servers": "http://127.0.0.1:2379",
        "bind-address": control.wire.address,
        "advertise-address": control.wire.address,
        "service-cluster-ip-range": SERVICES,
        "authorization-mode": "Node,RBAC",
        "enable-admission-plugins": "NodeRestriction",
        "feature-gates": "SizeBasedListCostEstimate=false,WatchList=false",  # they need a newer etcd than conda-forge has
        "client-ca-file": "ca.crt",
        "tls-cert-file": "apiserver.crt",
        "tls-private-key-file": "apiserver.key",
        "kubelet-preferred-address-types": "InternalIP",
        "kubelet-certificate-authority": "ca.crt",
        "kubelet-client-certificate": "admin.crt",
        "kubelet-client-key": "admin.key",
        "service-account-issuer": "https://kubernetes.default.svc",
        "service-account-key-file": "accounts.key",
        "service-account-signing-key-file": "accounts.key",
    }
    control.start("kube-apiserver", *_flags(options))


def start_controllers(control: KubernetesMachine, directory: Path) -> None:
    """The controller manager, the scheduler and the DNS server. The API server must be ready."""
    options = {
        "use-service-account-credentials": "true",
        "root-ca-file": "ca.crt",
        "service-account-private-key-file": "accounts.key",
        "cluster-signing-cert-file": "ca.crt",
        "cluster-signing-key-file": "ca.key",
        "flex-volume-plugin-dir": _VOLUME_PLUGINS,
    }
    control.start("kube-controller-manager", *_flags(_as_user("controllers") | options))
    control.start("kube-scheduler", *_flags(_as_user("scheduler")))
    plugin = f"kubernetes cluster.local in-addr.arpa {{\n  pods insecure\n  kubeconfig {directory / 'dns.conf'}\n }}"
    (directory / "Corefile").write_text(f"cluster.local:53 in-addr.arpa:53 {{\n bind {control.wire.address}\n {plugin}\n}}\n")
    control.start("coredns", "-conf", "Corefile")


def start_containerd(node: KubernetesMachine, directory: Path, pods: IPv4Network) -> None:
    """Pods get addresses from ``pods``, on a bridge."""
    own = directory / node.name
    addresses = {"type": "host-local", "ranges": [[{"subnet": str(pods)}]], "routes": [{"dst": "0.0.0.0/0"}]}
    plugins = [
        {"type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True, "ipam": addresses},
        {"type": "portmap", "capabilities": {"portMappings": True}},
    ]
    (own / "cni").mkdir()
    (own / "cni" / "pods.conflist").write_text(json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": plugins}))
    # Without CAP_SYS_RESOURCE runc may not lower oom_score_adj. The plugin `opt` would leave /opt/containerd behind.
    (own / "containerd.toml").write_text(f"""version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE_IMAGE}"
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{ bin_dir = "{CNI_PLUGINS}", conf_dir = "{own / "cni"}" }}
""")
    node.start("containerd", f"--config={own / 'containerd.toml'}", "--log-level=warn")


def start_kubelet(node: KubernetesMachine, directory: Path, dns: str) -> None:
    """``dns`` is the address of the cluster's DNS server."""
    settings = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": node.cgroup,
        "failSwapOn": False,
        "failCgroupV1": False,
        "address": node.wire.address,
        "authentication": {"x509": {"clientCAFile": str(directory / "ca.crt")}},
        "tlsCertFile": str(directory / f"{node.name}.crt"),
        "tlsPrivateKeyFile": str(directory / f"{node.name}.key"),
        "clusterDNS": [dns],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"memory.available": "100Mi"},
        "maxPods": MAX_PODS,
        "volumePluginDir": _VOLUME_PLUGINS,
    }
    file = directory / node.name / "kubelet.json"
    file.write_text(json.dumps(settings))
    node.make_cgroup()
    node.start("kubelet", *_flags({"config": file, "kubeconfig": f"{node.name}.conf", "node-ip": node.wire.address}))


def start_proxy(node: KubernetesMachine) -> None:
    """It leaves the kernel's settings for connection tracking as they are."""
    options = {
        "kubeconfig": "proxy.conf",
        "proxy-mode": "iptables",
        "cluster-cidr": PODS,
        "conntrack-max-per-core": 0,
        "conntrack-tcp-timeout-established": "0s",
        "conntrack-tcp-timeout-close-wait": "0s",
    }
    node.start("kube-proxy", *_flags(options))


def _as_user(name: str) -> dict[str, str]:
    kubeconfigs = dict.fromkeys(("kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig"), f"{name}.conf")
    return kubeconfigs | {"leader-elect": "false", "bind-address": "127.0.0.1"}


def _flags(options: Mapping[str, object]) -> list[str]:
    return [f"--{name}={value}" for name, value in options.items()]
