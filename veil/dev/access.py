"""Writes a development cluster's kubeconfig, and says whether `veil` finds it by default."""

import os
from pathlib import Path

from veil.dev.layout import ORGANISATIONS, Layout
from veil.dev.processes import is_alive
from veil.dev.steps import Steps
from veil.errors import ConfigInvalid

DEFAULT = Path("~/.veil/config")


def give_access(layout: Layout, node: Path, steps: Steps) -> None:
    """Write the cluster's own kubeconfig, that of the node in directory ``node``.

    The user's default one leads to it when there is none, or when it is that of a development cluster that does not run.
    That changes `veil` in every terminal, so the user is told.
    """
    text = (node / ("kubeconfig" if layout.is_founded else "api/kubeconfig")).read_text()
    layout.kubeconfig.touch(mode=0o600)
    layout.kubeconfig.write_text(text)
    default = DEFAULT.expanduser()
    other = _cluster_of(default)
    if default.resolve() == layout.kubeconfig.resolve():
        return
    if not default.exists() or (other and not _runs(other)):
        default.parent.mkdir(parents=True, exist_ok=True)
        new = default.with_name(f"{default.name}.{os.getpid()}")
        new.symlink_to(layout.kubeconfig)
        new.replace(default)  # at once: another cluster may begin or end in this moment
        steps.note(f"{DEFAULT} now points to this cluster, so `veil` uses it in every terminal")
        if other:
            back = f"{layout.command('stop')} && {other.command('start')}"
            steps.note(f"to go back to the stopped cluster in {other.root}: {back}")
        else:
            steps.note(f"`{layout.command('down')}` removes that link with the cluster")


def _cluster_of(default: Path) -> Layout | None:
    """The development cluster whose kubeconfig this is, if it is one's."""
    layout = Layout(default.resolve().parent)
    return layout if default.is_symlink() and layout.record.exists() else None


def _runs(layout: Layout) -> bool:
    """Also true where nobody can tell: another version has started it."""
    try:
        record = layout.load()
    except ConfigInvalid:
        return True
    return record is not None and any(is_alive(process) for process in record.processes)


def end_access(layout: Layout) -> None:
    """The default one leads nowhere when the cluster is gone."""
    default = DEFAULT.expanduser()
    if default.is_symlink() and default.resolve() == layout.kubeconfig.resolve():
        default.unlink(missing_ok=True)


def say_how_to_go_on(layout: Layout, steps: Steps) -> None:
    """Which kubeconfig `veil` needs is told only where it would not find the cluster by itself."""
    default = DEFAULT.expanduser()
    if not default.exists() or default.resolve() != layout.kubeconfig.resolve():
        if other := _cluster_of(default):
            steps.note(f"without a kubeconfig `veil` asks the cluster in {other.root}; for this one:")
        steps.note(f"export VEIL_KUBECONFIG={layout.kubeconfig}")
    if layout.is_founded:
        steps.note(f"you are {ORGANISATIONS[0]}; `{layout.command('status')}` names the other organisations' kubeconfigs")
    steps.note(f"try `veil get nodes`, or kubectl --kubeconfig {layout.kubeconfig} get nodes")
