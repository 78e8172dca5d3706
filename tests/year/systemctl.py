"""Does what the manual's `systemctl start|stop|restart UNIT…` does, on machines without systemd. It also runs with 0.9.0."""

import asyncio
import os
import signal
import subprocess
import sys
from pathlib import Path

try:
    from veil.host.runtime.machine.detached import read_record
    from veil.node.founding.services import DetachedServices
except ModuleNotFoundError:  # 0.9.0
    from veil.founding.services import DetachedServices
    from veil.runtime.machine.detached import read_record

STOP_S = 60.0
"""The units' TimeoutStopSec."""


def stop(directory: Path, unit: str) -> None:
    if unit == "veil-containers":
        subprocess.run(["veil", "node", "stop-containers", "--dir", str(directory), "--grace-max", "5m"], check=True)
    elif (process := read_record(directory / f"{unit.removeprefix('veil-')}.process")) and process.send(signal.SIGTERM):
        assert process.wait_gone_sync(STOP_S), f"{unit} has not ended within {STOP_S:.0f} s"


def main(verb: str, *units: str) -> None:
    directory = Path(os.environ["VEIL_DIR"])
    for unit in units:
        if verb in ("stop", "restart"):
            stop(directory, unit)
        if verb in ("start", "restart"):
            asyncio.run(DetachedServices(directory).start("chain" if unit == "veil-chain" else "node"))


if __name__ == "__main__":
    main(*sys.argv[1:])
