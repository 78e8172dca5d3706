"""Writes the reference pages, and the tables in other pages, that the code knows best.

``make docs`` runs it, and a test fails when a page is not what it would write.
"""

import re
from dataclasses import MISSING, fields
from pathlib import Path

from docs.reference import cli_page
from docs.reference.markdown import table
from veil.access.table import READERS, Content, Party
from veil.cli.diagnosis.explanations import (
    EXPLANATIONS,
    autoscalers,
    backups,
    clusters,
    gitops,
    instances,
    keys,
    network,
    placement,
)
from veil.config import BackupSettings, KubernetesSettings, MeshLimits, NodeSettings, OidcSettings
from veil.manifest.fates.marks import FATES

FOLDER = Path(__file__).parent


def pages() -> dict[str, str]:
    """Returns each page by its path from this folder."""
    tables = {
        "../concepts/privacy.md": {"What is hidden from whom": _readers()},
        "conditions.md": {"Reasons": _reasons()},
        "marks.md": {"All marks": _marks()},
        "settings.md": {
            "Settings of a node": _settings(NodeSettings),
            "What others may cost": _settings(MeshLimits),
            "In a Kubernetes cluster": _settings(KubernetesSettings),
            "Backups": _settings(BackupSettings),
            "Sign-in": _settings(OidcSettings),
        },
    }
    return {name: _with_tables(name, made) for name, made in tables.items()} | {"cli.md": cli_page.page()}


def _with_tables(name: str, tables: dict[str, list[list[str]]]) -> str:
    """The page as it is, with the first table below each of these headings as it is to be."""
    text = (FOLDER / name).read_text()
    for heading, rows in tables.items():
        before, title, below = text.partition(f"# {heading}\n")
        above, rest = re.split(r"(?m)(?:^\|.*\n)+", below, maxsplit=1)  # fails if the heading or its table is gone
        text = before + title + above + table(rows) + rest
    return text


def _readers() -> list[list[str]]:
    rows = [[str(content), *(str(READERS[content][party]) for party in Party)] for content in Content]
    return [["", *map(str, Party)], *rows]


def _reasons() -> list[list[str]]:
    """Returns a row for each subject. Each reason stands in one of them."""
    waiting = {reason for reason in placement.NOT_FINAL if reason.startswith("WaitingFor")}
    subjects = {
        "A replica waits for a node": {*placement.PLACING},
        "A replica does not run": {*instances.RUNNING, *instances.HELD, *waiting},
        "Service": {*network.SERVICES},
        "Ingress": {*network.SITES},
        "GitSource": {*gitops.SOURCES},
        "HorizontalPodAutoscaler": {*autoscalers.AUTOSCALERS},
        "Backups of a claim": {*backups.BACKUPS},
        "Renewal of the keys": {*keys.RENEWAL},
        "A member that is a Kubernetes cluster": {*clusters.CLUSTERS},
        "Inside a placement round, in logs": {*placement.DECLINED, *placement.WITHHELD, *placement.NOT_FINAL} - waiting,
    }
    subjects["Phases, endings and successes"] = set(EXPLANATIONS).difference(*subjects.values())
    rows = ([subject, ", ".join(f"`{one}`" for one in sorted(reasons))] for subject, reasons in subjects.items())
    return [["subject", "reasons"], *rows]


def _marks() -> list[list[str]]:
    rows = [["annotation or label", "values", "fate", "why"]]
    for fate in FATES:
        names, values = (", ".join(f"`{word}`" for word in words) for words in (fate.names, fate.values))
        where = " on a workload" * fate.only_with_pods + ", in a sync" * fate.only_in_sync
        rows.append([names, values or "any", fate.effect.value + where, fate.why])
    return rows


def _settings(group: type) -> list[list[str]]:
    rows = [["variable", "meaning", "default"]]
    for item in (one for one in fields(group) if "variable" in one.metadata):
        parse = item.metadata["parse"]
        bounds = f" ({parse.__doc__})" if parse.__name__ == "parse" and parse.__doc__ else ""
        default = "required" if item.default is MISSING else "-" if item.default in ((), "", None) else f"`{item.default}`"
        rows.append([f"`{item.metadata['variable']}`", item.metadata["doc"] + bounds, default])
    return rows


if __name__ == "__main__":
    for name, text in pages().items():
        (FOLDER / name).write_text(text)
