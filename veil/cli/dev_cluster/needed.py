"""Checks a machine before a development cluster is made on it, and reports all that is missing at once."""

import shutil
from collections.abc import Callable
from pathlib import Path

import psutil

from veil.base import presence
from veil.cli.dev_cluster.layout import ClusterRecord, Layout
from veil.cli.dev_cluster.nodes import runs
from veil.cli.dev_cluster.processes import is_alive
from veil.cli.dev_cluster.settings import DevPlan
from veil.cli.dev_cluster.steps import Steps
from veil.cluster.chain.devchain import find_anvil
from veil.cluster.members_chain.programs.install import GO_HINT, missing_programs
from veil.errors import ConfigInvalid, LimitExceeded, VeilError
from veil.host.agent.machine.capacity import measure_machine
from veil.host.runtime.daemon import why_unavailable
from veil.host.runtime.images.busybox import find_busybox
from veil.secrecy.fhe.evaluation import installed

MIB = 1 << 20
NODE_BYTES = 300 * MIB
"""How much memory a node takes with its containerd and a few small containers."""


def check_new_cluster(layout: Layout, plan: DevPlan, steps: Steps) -> None:
    """Raises VeilError if the directory is in use, or if this machine cannot run the cluster."""
    layout.check(plan.nodes)
    record = layout.load()
    if record is not None:
        running_count = sum(is_alive(process) for process in record.processes)
        raise ConfigInvalid(
            f"a cluster is already in {layout.root} ({running_count} processes running)",
            hint=f"see it with `{layout.command('status')}`, bring it back with `{layout.command('start')}`, "
            f"remove it with `{layout.command('down')}`, or give --replace",
        )
    if presence.exists(layout.root) and any(layout.root.iterdir()):
        raise ConfigInvalid(
            f"{layout.root} is not empty, and `veil dev down` would remove it with everything in it",
            hint="give a directory of its own with --dir",
        )
    check_machine(plan.runtime, uses_anvil=plan.uses_anvil)
    check_memory(plan.nodes)
    if plan.runtime == "process":
        steps.note(
            "NOT ISOLATED: containers are plain processes of this machine, with your rights. For trying out only.",
            style="bold red",
        )


def check_machine(runtime: str, *, uses_anvil: bool = True) -> None:
    """Raises a VeilError that says what the machine lacks, and how to install it."""
    container_checks = (_check_containerd, find_busybox) if runtime == "containerd" else ()
    chain_check = find_anvil if uses_anvil else _check_members_chain
    missing = [error for check in (*container_checks, chain_check, installed.check) if (error := _refusal(check)) is not None]
    if len(missing) == 1:
        raise missing[0]
    if missing:
        raise ConfigInvalid("\n".join(("this machine lacks what a development cluster needs", *map(_line, missing))))


def check_memory(nodes: int, *, replaced: ClusterRecord | None = None) -> None:
    """Raises LimitExceeded, which says how many nodes fit. The running nodes of ``replaced`` count as gone."""
    freed_nodes = sum(runs(replaced, node.name) for node in replaced.nodes) if replaced else 0
    free_bytes = _free_bytes() + freed_nodes * NODE_BYTES
    if nodes > (fit := free_bytes // NODE_BYTES):
        raise LimitExceeded(
            f"this machine has memory for {fit} nodes, not for {nodes}: "
            f"{free_bytes // MIB} MiB are free, and a node needs {NODE_BYTES // MIB} MiB",
            hint=f"give --nodes {fit} or fewer, or end other programs" if fit else "end other programs",
        )


def _free_bytes() -> int:
    """Returns the available memory, at most the limit of this process's cgroup."""
    return min(psutil.virtual_memory().available, measure_machine(Path("/")).memory_bytes)


def _check_containerd() -> None:
    if reason := why_unavailable():
        raise ConfigInvalid(
            f"containerd cannot run here: {reason}",
            hint="run as root, or try `--runtime process` (plain processes, nothing isolated)",
        )


def _check_members_chain() -> None:
    if missing_programs() and not shutil.which("go"):
        raise ConfigInvalid("the programs of the members' chain are not installed", hint=f"give --chain anvil, or {GO_HINT}")


def _refusal(check: Callable[[], object]) -> VeilError | None:
    try:
        check()
    except VeilError as error:
        return error
    return None


def _line(error: VeilError) -> str:
    return f"  {error.message}\n    {error.hint}"
