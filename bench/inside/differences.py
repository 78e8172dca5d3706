"""Compares the facts of both clusters, and writes the page of their differences. Pure."""

import re
from typing import NamedTuple

from bench.inside.facts import Facts

REASONS = {
    "hosts file is writable": "The node counts no writes to it. Use `hostAliases`",
    "shares uts": "All containers have the same host name, and none can change it",
    "token|dns A of the API|variable KUBERNETES_.*": "Containers get no way to an API",
    "variable PLAIN_.*": "Services have no variables. Use their names",
    "variable VEIL_.*": "Veil names the node, the Instance and the namespace",
    "variable NVIDIA_VISIBLE_DEVICES": "It keeps a GPU from a container that asks for none",
    "variable OF_HOSTNAME": "`$(HOSTNAME)` is replaced, although `env` does not define it",
    "variable UID": "The host does not know `metadata.uid`, and gives the Pod's name. The write warns of it",
    "variable JOB_COMPLETION_INDEX": "The Pods of every Job have numbers",
    "process CapEff": "No container has `NET_RAW`, `MKNOD`, `SETFCAP` or `AUDIT_WRITE`",
    "process NoNewPrivs": "No program gains privileges",
    "process Seccomp": "Every container has the profile `RuntimeDefault`",
    r"dns A (set|set-1\.set|indexed-1\.ranks|chosen\.sub)": (
        "Below a headless Service, another Pod has an address that works only on the asker's node, and stays when the Pod moves"
    ),
    "dns A of a headless Service without pods": "A connection to it waits for the first Pod",
    "daemon by pod-template-generation": "A DaemonSet's Pods lack this deprecated label. Use `controller-revision-hash`",
    "dns A of a workload": "A workload has a name without a Service",
}
"""Says why the facts with these names differ. Any other difference is a fault."""

_HEAD = """# A Pod from the inside

`make test-inside` writes this page. It runs `bench/inside/probe.sh` in single Pods, a Deployment, a StatefulSet,
a DaemonSet, Jobs and a CronJob, and a shorter one by `kubectl debug`. It does so on a plain development cluster and on
Kubernetes {version}, both with containerd. The probe reads names, the hosts file, DNS records, variables, 300 seeded texts with
`$`, and what the containers share. It also compares what happens later: a start that fails under each restart policy, use above a
request, a second version with `fsGroup` on the first one's claim, and a Service for each label of a Pod.
[The rules of a Pod](template.md#the-rules-of-a-pod) says which objects this holds for, and what the probe does not cover.

{same:,} of {total:,} values are the same. The table has one example for each reason of the others. A `;` separates lines.

| fact | Kubernetes | Veil | reason |
|---|---|---|---|
"""


class Comparison(NamedTuple):
    """Holds one fact of one case; None where a cluster lacks it."""

    case: str
    name: str
    kubernetes: str | None
    veil: str | None

    @property
    def differs(self) -> bool:
        return self.kubernetes != self.veil


def compared(kubernetes: Facts, veil: Facts) -> list[Comparison]:
    comparisons = []
    for case, theirs in kubernetes.items():
        comparisons += [Comparison(case, name, theirs.get(name), veil[case].get(name)) for name in sorted(theirs | veil[case])]
    return comparisons


def faults(comparisons: list[Comparison]) -> list[str]:
    """Returns each difference without a reason, and each reason without a difference."""
    explained = [fact for names in REASONS for fact in _differing(comparisons, names)]
    unexplained = [f"no reason for {fact}" for fact in comparisons if fact.differs and fact not in explained]
    return unexplained + [f"no difference in {names}" for names in REASONS if not _differing(comparisons, names)]


def page(comparisons: list[Comparison], version: str) -> str:
    """Returns the page for comparisons without faults."""
    text = _HEAD.format(version=version, same=sum(not fact.differs for fact in comparisons), total=len(comparisons))
    for names, reason in REASONS.items():
        example = _differing(comparisons, names)[0]
        text += f"| {example.name} | {_cell(example.kubernetes)} | {_cell(example.veil)} | {reason} |\n"
    return text


def _differing(comparisons: list[Comparison], names: str) -> list[Comparison]:
    return [fact for fact in comparisons if fact.differs and re.fullmatch(names, fact.name)]


def _cell(value: str | None) -> str:
    return f"`{value.replace('|', '; ')}`" if value else "none"
