"""Lists stored objects that have more of a machine than their namespace's editors would get today."""

from collections.abc import Iterator
from contextlib import suppress

import msgspec

from veil.base.types import Obj
from veil.client.blocking import BlockingClient
from veil.client.command_line.check_results import CheckResult, Level
from veil.client.kinds import CLAIMS, CRONJOBS, GITSOURCES, GROUP, NAMESPACES, WORKLOADS, Resource
from veil.client.requests import PERMITTED, Call
from veil.errors import Forbidden, NotFound
from veil.model.manifest.validation.editors import AS_EDITOR, is_marked
from veil.model.manifest.validation.lost_limits import zero_sizes
from veil.model.manifest.validation.pod_security import BASELINE, PRIVILEGED, level_of, opening_command, violations

_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


def findings(client: BlockingClient) -> Iterator[CheckResult]:
    """Yields the results for the namespaces in which the caller may write. Raises what the client raises."""
    objects: dict[str, list[Obj]] = {}
    for resource in (WORKLOADS, CRONJOBS, GITSOURCES, CLAIMS):
        for obj in _listed(client, resource):
            objects.setdefault(obj["metadata"]["namespace"], []).append(obj)
    for namespace in _listed(client, NAMESPACES):
        name = namespace["metadata"]["name"]
        results = list(_check_namespace(namespace, objects.get(name, [])))
        if results and _may_write(client, name):
            yield from results


def _check_namespace(namespace: Obj, objects: list[Obj]) -> Iterator[CheckResult]:
    name = namespace["metadata"]["name"]
    level = level_of(namespace) or BASELINE
    violators = [f"{_kind_and_name(obj)} ({', '.join(faults)})" for obj in objects if (faults := violations(obj, level))]
    if violators:
        yield CheckResult(
            "PodSecurity",
            Level.WARN,
            f"in namespace {name} these go beyond the level {level}, and keep running: {', '.join(violators)}",
            f"delete those that you do not know; if the namespace's editors may use the machines, run {opening_command(name)}",
        )
    sources = [_kind_and_name(obj) for obj in objects if obj["kind"] == GITSOURCES.kind and not is_marked(obj)]
    if sources and not level_of(namespace):
        yield CheckResult(
            "PodSecurity",
            Level.OK,
            f"in namespace {name} these sync as {PRIVILEGED}, unless you label them {AS_EDITOR}=true: {', '.join(sources)}",
        )
    if claims := [_kind_and_name(obj) for obj in objects if obj["kind"] == CLAIMS.kind and zero_sizes(obj)]:
        yield CheckResult(
            "ClaimSizes",
            Level.WARN,
            f"in namespace {name} these have the size 0: {', '.join(claims)}",
            "raise their sizes: they have no limit on their owner's nodes, and no room on others",
        )


def _kind_and_name(obj: Obj) -> str:
    return f"{obj['kind'].lower()}/{obj['metadata']['name']}"


def _listed(client: BlockingClient, resource: Resource) -> list[Obj]:
    with suppress(Forbidden, NotFound):  # a role may read only Nodes, and an older node lacks some kinds
        return list(client.send(Call(method="GET", path=resource.path(), query={PERMITTED: "true"}))["items"])
    return []


def _may_write(client: BlockingClient, namespace: str) -> bool:
    action = {"verb": "delete", "group": GROUP, "resource": WORKLOADS.plural, "namespace": namespace}
    body = msgspec.json.encode({"spec": {"resourceAttributes": action}})
    with suppress(Forbidden, NotFound):
        return bool(client.send(Call(method="POST", path=_REVIEWS, body=body))["status"]["allowed"])
    return False
