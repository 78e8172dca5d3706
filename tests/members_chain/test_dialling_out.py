"""Two of three validators have no address. They meet at the third, and so sign again after a restart."""

from pathlib import Path

import pytest

from bench.chain.member_machines import level, member_machines
from veil.cluster.members_chain.programs.comet_setup import comet_id

pytestmark = [pytest.mark.short, pytest.mark.timeout(600)]


async def test_a_validator_that_only_dials_out_signs_again_after_a_crash(tmp_path: Path) -> None:
    async with member_machines(tmp_path) as cluster:
        clinic, lab, city = machines = [await cluster.add(name) for name in ("clinic", "lab", "city")]
        lab.only_dials_out = city.only_dials_out = True
        await cluster.three(machines)
        assert lab.files.read_peers()[comet_id(city.identity.peer_id)] == ""

        lab.kill()
        lab.start()
        await lab.until(lambda status: status.peers == 2)
        await clinic.write("needs-all-three")
        await level(clinic, lab, city)
