"""An agent as a process of its own, so that a test can kill -9 it:
python -m tests.integration.agent.agent_process DIRECTORY COUNT"""

import asyncio
import sys
from pathlib import Path

from tests.doubles.disk_key import DISK_KEY
from veil.base.types import Generation, ObjectId, ReplicaKey, SystemClock
from veil.host.agent.agent import Agent, AgentSetup
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.process import ProcessRuntime
from veil.model.store.journal import Journal
from veil.model.wire.objects import Resources


def desired(number: int, script: str) -> DesiredInstance:
    container = {"name": "main", "image": "none", "command": ["/bin/sh", "-c", script]}
    return DesiredInstance(
        key=ReplicaKey(ObjectId(number.to_bytes(32, "big")), Generation(1), 0),
        namespace="shop",
        workload=f"w{number}",
        spec={"containers": [container], "terminationGracePeriodSeconds": 1},
        resources=Resources(containers={}),
    )


async def run(directory: Path, count: int) -> None:
    runtime = ProcessRuntime(directory / "containers")
    await runtime.start_driver()
    agent = Agent(
        runtime,
        Journal(directory / "journal.db", DISK_KEY),
        SystemClock(),
        directory / "logs",
        lambda key, status: None,
        setup=AgentSetup(node="n1"),
    )
    await agent.start()
    wanted = [desired(number, "echo here; exec sleep 1000") for number in range(count)]
    agent.set_desired({one.key: one for one in wanted})
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1]), int(sys.argv[2])))
