"""Writes a development cluster's kubeconfig, and says whether `veil` finds it by default."""

import os
from pathlib import Path

from veil.base import presence
from veil.cli.dev_cluster.layout import ORGANISATIONS, Layout
from veil.cli.dev_cluster.processes import is_alive
from veil.cli.dev_cluster.steps import Steps
from veil.errors import ConfigInvalid

DEFAULT = Path("~/.veil/config")


def give_access(layout: Layout, node: Path, steps: Steps) -> None:
    """Writes the cluster's kubeconfig, a copy of that of the node in the directory ``node``.

    It links the user's default kubeconfig to it if there is none, or if that belongs to a stopped development cluster. That
    changes `veil` in every terminal, so it tells the user.
    """
    text = (node / ("kubeconfig" if layout.is_founded else "api/kubeconfig")).read_text()
    layout.kubeconfig.touch(mode=0o600)
    layout.kubeconfig.write_text(text)
    default = DEFAULT.expanduser()
    other_cluster = _cluster_of(default)
    if default.resolve() == layout.kubeconfig.resolve():
        return
    if not presence.exists(default) or (other_cluster and not _runs(other_cluster)):
        default.parent.mkdir(parents=True, exist_ok=True)
        new_link = default.with_name(f"{default.name}.{os.getpid()}")
        new_link.symlink_to(layout.kubeconfig)
        new_link.replace(default)  # atomically: another cluster may start or end at this moment
        steps.note(f"{DEFAULT} now points to this cluster, so `veil` uses it in every terminal")
        if other_cluster:
            switch_back = f"{layout.command('stop')} && {other_cluster.command('start')}"
            steps.note(f"to go back to the stopped cluster in {other_cluster.root}: {switch_back}")
        else:
            steps.note(f"`{layout.command('down')}` removes that link with the cluster")


def _cluster_of(default: Path) -> Layout | None:
    """Returns the development cluster that the default kubeconfig links to, if any."""
    layout = Layout(default.resolve().parent)
    return layout if presence.is_symlink(default) and presence.exists(layout.record) else None


def _runs(layout: Layout) -> bool:
    """True if a process of the cluster runs, or if its record is unreadable because another version wrote it."""
    try:
        record = layout.load()
    except ConfigInvalid:
        return True
    return record is not None and any(is_alive(process) for process in record.processes)


def end_access(layout: Layout) -> None:
    """Removes the default kubeconfig if it is a link to this cluster's."""
    default = DEFAULT.expanduser()
    if presence.is_symlink(default) and default.resolve() == layout.kubeconfig.resolve():
        default.unlink(missing_ok=True)


def say_how_to_go_on(layout: Layout, steps: Steps) -> None:
    """Prints what to try next. It names VEIL_KUBECONFIG only if `veil` would not find the cluster by itself."""
    default = DEFAULT.expanduser()
    if not presence.exists(default) or default.resolve() != layout.kubeconfig.resolve():
        if other_cluster := _cluster_of(default):
            steps.note(f"without a kubeconfig `veil` asks the cluster in {other_cluster.root}; for this one:")
        steps.note(f"export VEIL_KUBECONFIG={layout.kubeconfig}")
    if layout.is_founded:
        steps.note(f"you are {ORGANISATIONS[0]}; `{layout.command('status')}` names the other organisations' kubeconfigs")
    steps.note(f"try `veil get nodes`, or kubectl --kubeconfig {layout.kubeconfig} get nodes")
