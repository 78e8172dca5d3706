"""Reads ``securityContext`` as Kubernetes does: as which user a container's programs run, and what they may do. Pure."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from veil.host.runtime.isolation import CAPABILITIES

SAFE_SYSCTLS = (
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
)
"""Kubernetes 1.34 allows these to every Pod. Each holds for one network or IPC namespace."""


class Security(NamedTuple):
    """The fields of a :class:`~veil.host.runtime.ports.ContainerSpec` that ``securityContext`` sets."""

    user: str
    groups: tuple[int, ...]
    not_root: bool
    capabilities: tuple[str, ...] | None
    drops_net_raw: bool


def security_of(template: Mapping[str, Any], container: Mapping[str, Any]) -> Security:
    """Returns a container's user, groups and capabilities; its own settings override its template's.

    Raises TypeError, ValueError, AttributeError.
    """
    pod_wide = template.get("securityContext") or {}
    own = container.get("securityContext") or {}
    merged = {**pod_wide, **own}
    user = "" if "runAsUser" not in merged else str(int(merged["runAsUser"]))
    if user and "runAsGroup" in merged:
        user += f":{int(merged['runAsGroup'])}"
    groups = [int(group) for group in pod_wide.get("supplementalGroups") or ()]
    if "fsGroup" in pod_wide:
        groups.append(int(pod_wide["fsGroup"]))
    capabilities = own.get("capabilities") or {}
    drops_net_raw = not {"ALL", "NET_RAW"}.isdisjoint(capabilities.get("drop") or ())
    return Security(user, tuple(groups), bool(merged.get("runAsNonRoot", False)), _capabilities(capabilities), drops_net_raw)


def sysctls_of(template: Mapping[str, Any]) -> dict[str, str]:
    """Returns the template's settings of the kernel. Raises KeyError, TypeError, ValueError."""
    sysctls = {
        str(sysctl["name"]): str(sysctl["value"]) for sysctl in (template.get("securityContext") or {}).get("sysctls") or ()
    }
    if sysctls.keys() - SAFE_SYSCTLS:
        raise ValueError("a sysctl is not safe")
    return sysctls


def _capabilities(settings: Mapping[str, Any]) -> tuple[str, ...] | None:
    if not settings:
        return None
    dropped, added = ({f"CAP_{name}" for name in settings.get(kind) or ()} for kind in ("drop", "add"))
    return tuple(name for name in CAPABILITIES if name in added or not {name, "CAP_ALL"} & dropped)
