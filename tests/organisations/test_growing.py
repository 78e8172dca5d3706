"""Two organisations begin and grow to four, with production keys at each size (`make test-growing`). One has a real systemd."""

import asyncio
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.organisations.booted import BootedMachine
from tests.organisations.founders import Founders
from tests.organisations.operator import Operator
from veil.base.types import Obj

pytestmark = pytest.mark.timeout(3 * 3600)

CEREMONY_S = 5400.0

PLACE = """
veil apply -f - <<END
apiVersion: batch/v1
kind: Job
metadata: { name: $NAME }
spec: { template: { spec: { restartPolicy: Never, containers: [{ name: main, image: "busybox:1.36", command: ["true"] }] } } }
END
veil wait job/$NAME --for=condition=Complete --timeout 10m
"""


@pytest.fixture
def booted(founders: Founders, programs: Path) -> Iterator[BootedMachine]:
    machine = BootedMachine(founders.organisations.operators[0], programs)
    yield machine
    machine.cut_power()


def test_two_become_four_and_the_services_return_after_a_power_cut(founders: Founders, booted: BootedMachine) -> None:
    asyncio.run(_grow(founders, booted))


async def _grow(founders: Founders, booted: BootedMachine) -> None:
    a, b, c, d, *_ = founders.organisations.operators
    await founders.have_machines(b, c, d)
    booted.boot()
    assert "protects:" in await founders.founds(a, "2\nsmall\n\n\nall\n", has_tunnel=False).ends()
    booted.cut_power()
    booted.boot()
    await founders.status(a, lambda status: status["survives"] and not status["chain"]["stopped"], "the services are back")
    assert booted.says("systemctl is-active veil-chain veil-node").split() == ["active", "active"]
    assert booted.says("ps -o user:16= -C geth,cometbft").split() == ["veil-chain", "veil-chain"]

    for one, name, approvers, size in ((b, "lab", (a,), (2, 2)), (c, "city", (a, b), (2, 3)), (d, "port", (a, b), (3, 4))):
        joining = founders.joins(one, await founders.invites(a, name))
        await founders.admit(joining, name, *approvers)
        await _place_under_keys(founders, a, size)
        await joining.ends()
    assert booted.says("systemctl show --value --property NRestarts veil-chain veil-node").split() == ["0", "0"]


async def _place_under_keys(founders: Founders, tenant: Operator, size: tuple[int, int]) -> None:
    def has_size(status: Obj) -> bool:
        is_ready = not any(step.startswith("this node:") for step in status["next"])
        return is_ready and bool(keys := status["keys"]) and (keys["threshold"], keys["members"]) == size

    founders.organisations.begin()
    await founders.status(tenant, has_size, f"the keys are {size[0]} of {size[1]}", within_s=CEREMONY_S)
    typed = await tenant.types(f"NAME=of-{size[1]}{PLACE}", timeout_s=700)
    assert typed.code == 0, typed.err
    founders.organisations.say("a Job ran")
