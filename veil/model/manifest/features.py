"""Finds the features of a template that any machine supports, but a Kubernetes member may not. Pure.

The answer is sealed among the replica's needs, so that such a member declines the offer instead of failing the replica. A
template may be as its author wrote it, or have the objects that it names in their places.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from veil.model.manifest.ending import ends
from veil.model.manifest.job_policies import Rule, rules_of
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.manifest.sidecars import lasting
from veil.model.wire.needs import Feature

EXIT_RULES_MAX = 19
"""Kubernetes accepts 20 rules in a Job, and one of them is about drains."""

SEARCHES_MAX = 24
SEARCHES_MAX_CHARS = 1024
"""Kubernetes accepts for a pod 32 search domains with 2048 characters together. The rest is for those of its node."""

RESERVED_NAME = "veil-gate"
"""A cluster adds a container of this name to pods."""

_GRACE_DEFAULT_S = 30
_HOST = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*", re.ASCII | re.IGNORECASE)
_HEADER = re.compile(r"[-A-Za-z0-9]+")
_NO_REGISTRY = re.compile(r"(.*\.)?veil\.dev(:[0-9]+)?")

_Part = Mapping[str, Any]


def features_of(template: _Part) -> tuple[str, ...]:
    """Returns the values of :class:`~veil.model.wire.needs.Feature` that apply, in sorted order."""
    containers = [*template.get("containers", ()), *(template.get("initContainers") or ())]
    volumes = template.get("volumes") or ()
    searches = (template.get("dnsConfig") or {}).get("searches") or ()
    applies = {
        Feature.CLAIMS: any("claim" in volume or "persistentVolumeClaim" in volume for volume in volumes),
        Feature.IMAGE_FILES: any((volume.get("claim") or {}).get("imageFiles") for volume in volumes),
        Feature.NO_PULL: any(
            container.get("imagePullPolicy") == "Never" and registry_of(str(container["image"])) for container in containers
        ),
        Feature.LOOPBACK_CALLS: _has_loopback_only(template) and any(map(_connects, _handlers(template))),
        Feature.SERVER_DEADLINE: not ends(dict(template)) and bool(template.get("activeDeadlineSeconds")),
        Feature.COUNTED_RESTARTS: _counts_restarts_among_several(template),
        Feature.MANY_FAILURE_RULES: len(exit_rules_of(template)) > EXIT_RULES_MAX,
        Feature.LONG_START_SLEEP: _longest_start_sleep_s(template)
        > template.get("terminationGracePeriodSeconds", _GRACE_DEFAULT_S),
        Feature.LOOSE_NAMES: _has_loose_names(template) or any(container["name"] == RESERVED_NAME for container in containers),
        Feature.UPLINK: "uplink" in template,
        Feature.ONCE: bool(template.get("once")),
        Feature.SHARED_PROCESSES: bool(template.get("shareProcessNamespace")),
        Feature.TASK_SLOTS: POOL in template,
        Feature.LONG_SEARCH_LIST: len(searches) > SEARCHES_MAX or len(" ".join(searches)) > SEARCHES_MAX_CHARS,
    }
    return tuple(sorted(feature.value for feature, is_used in applies.items() if is_used))


def registry_of(image: str) -> str:
    """Returns the ``host[:port]`` that is asked for an image; empty for the names of images that are only ever loaded."""
    head, slash, _ = image.partition("@")[0].partition("/")
    if not slash or not ("." in head or ":" in head or head == "localhost") or head == "index.docker.io":
        return "docker.io"
    return "" if _NO_REGISTRY.fullmatch(head.lower()) else head.lower()


def exit_rules_of(template: _Part) -> list[Rule]:
    """Returns the template's rules about exit codes, written so that none of them can match a sidecar.

    A sidecar is stopped when the work has ended, and its exit code says nothing about that work.
    """
    all_names = [
        str(container["name"]) for container in (*template.get("containers", ()), *(template.get("initContainers") or ()))
    ]
    sidecars = {str(container["name"]) for container in lasting(template)[len(template.get("containers", ())) :]}
    workers = [name for name in all_names if name not in sidecars]
    exit_rules: list[Rule] = []
    for rule in (rule for rule in rules_of(template) if rule.codes):
        matching = [name for name in workers if rule.container in ("", name)]
        exit_rules += [rule._replace(container=name) for name in matching] if sidecars or rule.container else [rule]
    return exit_rules


def _counts_restarts_among_several(template: _Part) -> bool:
    limit = template.get("backoffLimit")
    counts = bool(limit) or bool(exit_rules_of(template))
    return template.get("restartPolicy") == "OnFailure" and len(template.get("containers", ())) > 1 and counts


def _has_loopback_only(template: _Part) -> bool:
    has_ports = any(container.get("ports") for container in lasting(template))
    return not template.get("hostNetwork") and template.get("network", "none") == "none" and not has_ports


def _handlers(template: _Part) -> Iterator[_Part]:
    """Yields all probes and hooks."""
    for container in lasting(template):
        yield from filter(None, map(container.get, ("startupProbe", "readinessProbe", "livenessProbe")))
        yield from filter(None, (container.get("lifecycle") or {}).values())


def _connects(handler: _Part) -> bool:
    return any(action in handler for action in ("httpGet", "tcpSocket", "grpc"))


def _longest_start_sleep_s(template: _Part) -> int:
    hooks = [(container.get("lifecycle") or {}).get("postStart") or {} for container in lasting(template)]
    return max((int(hook["sleep"]["seconds"]) for hook in hooks if "sleep" in hook), default=0)


def _has_loose_names(template: _Part) -> bool:
    hosts = [name for alias in template.get("hostAliases") or () for name in alias["hostnames"]]
    hosts += (template.get("dnsConfig") or {}).get("searches") or ()
    headers = [
        header["name"] for handler in _handlers(template) for header in (handler.get("httpGet") or {}).get("httpHeaders") or ()
    ]
    is_strict = all(map(_HOST.fullmatch, hosts)) and all(map(_HEADER.fullmatch, headers))
    return not is_strict or any(path.startswith("..") for path in _file_paths(template))


def _file_paths(template: _Part) -> Iterator[str]:
    for volume in template.get("volumes") or ():
        for source in (volume.get("projected") or {}).get("sources") or [volume]:
            for section in filter(None, map(source.get, ("config", "secret", "configMap", "downwardAPI"))):
                yield from (*(section.get("files") or ()), *(section.get("binary") or ()))
                yield from (item["path"] for item in section.get("items") or ())
