"""Names a Pod as a kubelet does: its host name, its hosts file and the domains that it searches. Pure.

Source: Kubernetes' "DNS for Services and Pods". `make test-inside` compares the results with a kubelet's.
"""

from typing import NamedTuple

CLUSTER_DOMAIN = "cluster.local"
SERVICES_DOMAIN = f"svc.{CLUSTER_DOMAIN}"
NDOTS = 5

HOST_NAME_MAX_CHARS = 63
KERNEL_NAME_MAX_CHARS = 64

HOSTS_HEAD = (
    "# Kubernetes-managed hosts file.\n"
    "127.0.0.1\tlocalhost\n"
    "::1\tlocalhost ip6-localhost ip6-loopback\n"
    "fe00::0\tip6-localnet\n"
    "fe00::0\tip6-mcastprefix\n"
    "fe00::1\tip6-allnodes\n"
    "fe00::2\tip6-allrouters\n"
)
ALIASES_HEAD = "\n# Entries added by HostAliases.\n"


class PodNames(NamedTuple):
    """Holds the names by which a Pod knows itself."""

    hostname: str
    subdomain: str
    namespace: str
    is_set_in_full: bool = False
    """True with ``setHostnameAsFQDN``."""

    @property
    def kernel(self) -> str:
        """Returns what `hostname` prints."""
        return self.in_full if self.is_set_in_full else self.hostname

    @property
    def in_full(self) -> str:
        """Returns what `hostname -f` prints."""
        return f"{self.hostname}.{self.subdomain}.{self.namespace}.{SERVICES_DOMAIN}" if self.subdomain else self.hostname

    @property
    def in_hosts_file(self) -> tuple[str, ...]:
        return (self.in_full, self.hostname) if self.subdomain else (self.hostname,)


def host_name(pod_name: str) -> str:
    """Returns the host name of a Pod that asks for none."""
    return pod_name[:HOST_NAME_MAX_CHARS].rstrip("-.")


def searched_domains(namespace: str, domain: str = CLUSTER_DOMAIN) -> tuple[str, ...]:
    return f"{namespace}.svc.{domain}", f"svc.{domain}", domain
