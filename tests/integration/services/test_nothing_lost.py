"""New connections find another replica while an instance, its node or a cable fails, or the process that carries is replaced."""

import shutil
from pathlib import Path

import pytest

from bench.mesh.wires import wires
from bench.services import PLUGINS
from bench.services_lost import AT_ONCE, run
from tests.seeds import SEED

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(not (PLUGINS / "ptp").exists(), reason="no CNI plugins: apt-get install containernetworking-plugins"),
    pytest.mark.skipif(shutil.which("nft") is None, reason="no nft: apt-get install nftables"),
]


async def test_no_new_connection_is_lost_while_something_fails(tmp_path: Path) -> None:
    with wires() as made:
        for fared in await run(tmp_path, [made.add() for _ in range(3)], 80, SEED):
            print(f"SEED={SEED}: {fared}")
            assert fared.lost == 0
            assert fared.waited <= AT_ONCE, "a vanished machine costs its wait once"
            assert fared.slow <= AT_ONCE, "only connections that were under way are held up"
            assert fared.open_lost == 0 or "dies" in fared.failure
