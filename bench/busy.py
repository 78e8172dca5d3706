"""A busy machine: processes that only compute, each in a session of its own.

Linux shares the processor first between groups, and then within each. With ``kernel.sched_autogroup_enabled``, a session in the
root cgroup is such a group. Each of these processes therefore weighs as much as one daemon of Veil or Kubernetes with all its
threads, as other people's jobs would. Without autogroups, or inside a cgroup for the processor, every thread weighs the same.
"""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

_AUTOGROUPS = Path("/proc/sys/kernel/sched_autogroup_enabled")
_SPIN = "echo; while kill -0 $PPID; do i=0; while [ $i -lt 10000 ]; do i=$((i + 1)); done; done"
"""It also ends when the bench is killed."""


@contextmanager
def busy(processes: int) -> Iterator[None]:
    """So many compute from the start of the block to its end."""
    with ExitStack() as stack:
        started = []
        for _ in range(processes):
            one = stack.enter_context(subprocess.Popen(["sh", "-c", _SPIN], stdout=subprocess.PIPE, start_new_session=True))
            stack.callback(one.kill)
            started.append(one)
        for one in started:
            assert one.stdout is not None
            one.stdout.readline()
        yield


def scheduled_by() -> str:
    """Returns between what the processor is shared here: ``session`` or ``thread``."""
    by_controllers = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = next((path for names, path in by_controllers.items() if "cpu" in names.split(",")), by_controllers.get("", "/"))
    return "session" if own == "/" and _AUTOGROUPS.exists() and _AUTOGROUPS.read_text().strip() == "1" else "thread"
