"""Decides from where a kubelet fetches an Instance's images, and with which logins.

A kubelet pulls from inside of the organisation's network, with the machine's identity, and keeps images that others fetched with
their logins. So other operators' images come only from registries that are known by name, and the registry is asked at every
start.
"""

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace

from veil.base.outbound.hosts import Hosts
from veil.errors import Forbidden
from veil.host.agent.plan.spec import InstancePlan, Planned
from veil.host.runtime.images.credentials import usable
from veil.host.runtime.images.pull_policy import PullPolicy, asks_again
from veil.host.runtime.images.reference import DOCKER_HUB, ImageReference, has_registry, parse_reference, server_of

PUBLIC_REGISTRIES = frozenset(
    {
        *(DOCKER_HUB, "ghcr.io", "quay.io", "registry.k8s.io", "registry.gitlab.com", "codeberg.org"),
        *("public.ecr.aws", "mcr.microsoft.com", "nvcr.io", "lscr.io", "cgr.dev", "registry.access.redhat.com"),
    }
)
"""Every namespace may use these. The clouds' private registries are absent: they admit a machine without a login."""


def is_open_to_all(registry: str, listed: Collection[str]) -> bool:
    """True if the workloads of every namespace may name ``registry``, a ``host[:port]``. ``listed``: VEIL_REGISTRY_HOSTS.

    No name is resolved, because the kubelet would resolve it again and could get another address.
    """
    return registry in PUBLIC_REGISTRIES or is_listed(registry, listed)


def is_listed(registry: str, listed: Collection[str]) -> bool:
    """True if ``listed``, VEIL_REGISTRY_HOSTS, has the ``host[:port]``."""
    try:
        return Hosts(tuple(listed)).lists(server_of(registry))
    except Forbidden:
        return False


def image_of(planned: Planned, pins: Mapping[ImageReference, str], *, own: bool) -> dict[str, str]:
    """Returns a container's ``image`` and ``imagePullPolicy``. The name is complete, so that no machine searches for it."""
    reference = parse_reference(planned.spec.image)
    pinned = replace(reference, digest=pins.get(reference, reference.digest))
    return {"image": str(pinned), "imagePullPolicy": _policy(reference, planned.pull, own=own).value}


def _policy(reference: ImageReference, asked: PullPolicy | None, *, own: bool) -> PullPolicy:
    if not has_registry(reference):
        return PullPolicy.NEVER
    if not own or asks_again(reference, asked, pulled=True):
        return PullPolicy.ALWAYS
    return PullPolicy.NEVER if asked is PullPolicy.NEVER else PullPolicy.IF_NOT_PRESENT


def login_file(plan: InstancePlan) -> bytes | None:
    """Returns the Instance's logins for its images, as a kubelet reads them; None where the namespace's own logins apply.

    Another operator's Instance always gets a file, even an empty one: Kubernetes adds the service account's logins to a pod that
    names none.

    Raises ImageUnavailable for unusable logins, Forbidden for an identity token.
    """
    auths = dict(_auths(plan))
    return json.dumps({"auths": auths}, sort_keys=True).encode() if auths or not plan.own else None


def _auths(plan: InstancePlan) -> Iterable[tuple[str, dict[str, str]]]:
    for reference in (parse_reference(planned.spec.image) for planned in plan.everything):
        if (login := usable(plan.logins.find(reference.registry, reference.repository))) is None:
            continue
        if login.identity_token.reveal():
            raise Forbidden(
                "this node cannot log in to a registry with an identity token", hint="put a name and a password into the login"
            )
        yield f"{reference.registry}/{reference.repository}", {"auth": login.basic.removeprefix("Basic ")}
