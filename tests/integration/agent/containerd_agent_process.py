"""An agent on a running private containerd as a process of its own, to be killed by signal:
python -m tests.integration.agent.containerd_agent_process CONTAINERD_DIRECTORY DIRECTORY BOUND RESERVED"""

import asyncio
import sys
from dataclasses import replace
from pathlib import Path

from tests.integration.agent.containerd_machine import Machine, desired
from veil.host.runtime.daemon import PrivateContainerd


async def run(private: PrivateContainerd, directory: Path, bound: int, reserved: int) -> None:
    machine = Machine(private, directory)
    await machine.runtime.start_driver()
    await machine.agent.start()
    wanted = desired(*range(1, bound + reserved + 1))
    for key in list(wanted)[bound:]:
        wanted[key] = replace(wanted[key], reserved=True)
    machine.agent.set_desired(wanted)
    await asyncio.Event().wait()


if __name__ == "__main__":
    home = Path(sys.argv[1])
    asyncio.run(
        run(PrivateContainerd(home, home.with_name("containerd.log")), Path(sys.argv[2]), int(sys.argv[3]), int(sys.argv[4]))
    )
