"""Writes the reference pages, and the tables in other pages, that the code knows best.

``make docs`` runs it, and a test fails when a page is not what it would write.
"""

import re
from dataclasses import MISSING, fields
from pathlib import Path

from docs.reference import cli_page, client_page, kind_pages, reasons_page
from docs.reference.markdown import MADE, table
from veil.base.settings.groups import BackupSettings, KubernetesSettings, MeshLimits, OidcSettings, default_text
from veil.base.settings.node import NodeSettings
from veil.model.manifest.fates.marks import FATES
from veil.secrecy.access.public_fields import PUBLIC_FIELDS, Occasion
from veil.secrecy.access.table import READERS, Content, Party
from veil.secrecy.objects.public_view import shown_name

FOLDER = Path(__file__).parent

CHARTS = {
    "veil-member": "It makes [a Kubernetes cluster a member](../how-to/join-with-a-kubernetes-cluster.md).",
    "veil-virtual-node": "It makes Veil [a node of your Kubernetes](../how-to/add-veil-to-your-kubernetes.md).",
}


def pages() -> dict[str, str]:
    """Returns each page by its path from this folder."""
    tables = {
        "../concepts/privacy.md": {"What is hidden from whom": _readers()},
        "conditions.md": {"Reasons": reasons_page.index()},
        "marks.md": {"All annotations and labels": _marks()},
        "public-fields.md": {str(occasion): _public_fields(occasion) for occasion in Occasion},
        "settings.md": {
            "Settings of a node": _settings(NodeSettings),
            "What others may cost": _settings(MeshLimits),
            "In a Kubernetes cluster": _settings(KubernetesSettings),
            "Backups": _settings(BackupSettings),
            "Sign-in": _settings(OidcSettings),
        },
    }
    whole = {
        "cli.md": cli_page.page(),
        "client.md": client_page.page(),
        "reasons.md": reasons_page.page(),
        "charts.md": _charts(),
    }
    return {name: _with_tables(name, made) for name, made in tables.items()} | whole | kind_pages.pages()


def _charts() -> str:
    parts = ["# Values of the Helm charts", f"These are the charts' values, with their defaults. {MADE}"]
    for chart, purpose in CHARTS.items():
        values = (FOLDER.parents[1] / "packaging" / "helm" / chart / "values.yaml").read_text()
        parts += [f"## {chart}", purpose, f"```yaml\n{values}```"]
    return "\n\n".join(parts) + "\n"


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


def _public_fields(occasion: Occasion) -> list[list[str]]:
    rows = [
        [row.what, str(row.readers), row.why, ", ".join(f"`{shown_name(name)}`" for name in row.stored)]
        for row in PUBLIC_FIELDS
        if row.occasion is occasion
    ]
    return [["what", "who reads it", "why", "fields"], *rows]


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
        default = "required" if item.default is MISSING else f"`{text}`" if (text := default_text(item)) else "-"
        rows.append([f"`{item.metadata['variable']}`", item.metadata["doc"] + bounds, default])
    return rows


if __name__ == "__main__":
    for name, text in pages().items():
        (FOLDER / name).write_text(text)
