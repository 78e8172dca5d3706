"""Runs Debian's PostgreSQL as a hospital's database server: at an address of its own, behind a link to this machine."""

import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from bench.mesh.wires import own_prefix

MACHINE, SERVER = "198.51.100.201", "198.51.100.202"
"""These addresses are for documentation. The firewall closes them as it closes any network that the machine is in."""

_AS_NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")


def _run(*command: str | Path, given: str = "") -> None:
    subprocess.run(command, check=True, input=given, text=True, cwd="/", stdout=subprocess.DEVNULL)


@contextmanager
def hospital_database(rows: str, password: str) -> Iterator[None]:
    """Serves the CSV ``rows`` at SERVER as the table `patients` of the database `ward`, which the user `study` may read."""
    programs, namespace = max(Path("/usr/lib/postgresql").iterdir()) / "bin", f"{own_prefix()}-ward"
    with ExitStack() as stack:
        _run("ip", "netns", "add", namespace)
        stack.callback(_run, "ip", "netns", "delete", namespace)
        _run("ip", "link", "add", "veil-ward", "type", "veth", "peer", "name", "eth0", "netns", namespace)
        for where, link, address in (((), "veil-ward", MACHINE), (("-n", namespace), "eth0", SERVER)):
            _run("ip", *where, "address", "add", f"{address}/30", "dev", link)
            _run("ip", *where, "link", "set", link, "up")

        data = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="veil-ward-", dir="/tmp")))  # only root enters TMPDIR
        shutil.chown(data, 65534, 65534)
        _run(*_AS_NOBODY, programs / "initdb", "--no-sync", "--auth=trust", "--username=postgres", data)
        (data / "pg_hba.conf").write_text(f"local all postgres trust\nhost ward study {MACHINE}/32 scram-sha-256\n")
        control = (*_AS_NOBODY, programs / "pg_ctl", "--pgdata", data, "--log", data / "log", "--timeout=300")
        _run("ip", "netns", "exec", namespace, *control, "start", "--options", f"-h {SERVER} -k {data}")
        stack.callback(_run, *control, "stop", "--mode=immediate")

        columns = ", ".join(f"c{number} float8" for number in range(rows.partition("\n")[0].count(",") + 1))
        script = (
            f"CREATE DATABASE ward;\n\\c ward\nCREATE TABLE patients ({columns});\nCOPY patients FROM STDIN CSV;\n{rows}\\.\n"
        )
        script += f"CREATE USER study PASSWORD '{password}';\nGRANT SELECT ON patients TO study;\n"
        _run(programs / "psql", "--host", data, "--username=postgres", "--set=ON_ERROR_STOP=1", given=script)
        yield
