"""Unmodified programs size themselves by their limit, or by the share. `make test-sizes` adds those that CI lacks."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.integration.runtime.guests.lender import SHARE, Lender, machines_programs
from veil.host.runtime.ports import Mount

pytestmark = [pytest.mark.runtime, pytest.mark.timeout(300)]


def python(work: Path) -> str:
    memory = 'os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")'
    return f"{Path(sys.executable).resolve()} -c 'import os; print({memory}, os.cpu_count())'"


def node(work: Path) -> str:
    """V8's heap follows the memory in steps, so it only has to fit."""
    memory = "v8.getHeapStatistics().heap_size_limit < os.totalmem() && os.totalmem()"
    return f"node -p '[{memory}, os.cpus().length].join(\" \")'"


def java(work: Path) -> str:
    """Its heap is a quarter of the memory."""
    (work / "Size.java").write_text("""
        class Size { public static void main(String[] arguments) {
            System.out.println(4 * Runtime.getRuntime().maxMemory() + " " + Runtime.getRuntime().availableProcessors());
        } }""")
    subprocess.run(["javac", "Size.java"], cwd=work, check=True)
    return "java -cp /work Size"


def go(work: Path) -> str:
    """It counts processors by sched_getaffinity(2), which lists the machine's."""
    (work / "size.go").write_text("""package main
        import "syscall"
        func main() { var info syscall.Sysinfo_t; syscall.Sysinfo(&info)
            println(info.Totalram * uint64(info.Unit)) }""")
    subprocess.run(["go", "build", "size.go"], cwd=work, check=True)
    return "/work/size"


def postgres(work: Path) -> str:
    """It tries sizes until one works. Tuning scripts ask `free` and `nproc`, as this query does."""
    return f"""
        PATH={max(Path("/usr/lib/postgresql").glob("*/bin"))}:$PATH; export PGDATA=/tmp/data
        initdb --no-sync -A trust >/dev/null && grep -q '^shared_buffers = 128MB' $PGDATA/postgresql.conf &&
        pg_ctl -s -l /tmp/log -o '-k /tmp -h ""' start &&
        psql -h /tmp -qAt postgres -c 'create table size (line text)' \\
            -c "copy size from program '/usr/bin/free -b | grep Mem | xargs | cut -d \\" \\" -f 2; /usr/bin/nproc'" \\
            -c 'table size'
    """


@pytest.mark.parametrize("limits", [{"memory_bytes": 512 << 20, "cpu_milli": 900}, {}], ids=["limited", "unlimited"])
@pytest.mark.parametrize("program", [python, node, java, go, postgres] if os.environ.get("VEIL_TEST_SIZES") else [python])
async def test_a_program_finds_its_size(
    lender: Lender, tmp_path: Path, program: Callable[[Path], str], limits: dict[str, int]
) -> None:
    (work := tmp_path / "work").mkdir()
    mounts = [*machines_programs(), Mount(source=work, destination="/work")]
    user = "65534" if program is postgres else ""
    await lender.start("guest", mounts=mounts, user=user, env={"PATH": "/bin:/usr/local/bin:/usr/bin"}, **limits)
    printed = await lender.shell("guest", program(work))
    assert printed.replace("\n", "").replace(" ", "").isdecimal(), printed
    memory_bytes, *processors = map(int, printed.split())
    assert memory_bytes == pytest.approx(limits.get("memory_bytes", SHARE.memory_bytes), rel=0.05)
    counts_all = program is java and not limits  # it reads the quota of its own cgroup
    assert processors == ([] if program is go else [len(os.sched_getaffinity(0)) if counts_all else 1])
