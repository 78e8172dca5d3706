"""A joiner of this release accepts what each release's `veil found` has deployed."""

import asyncio
import os
import subprocess
from pathlib import Path

import pytest

from tests.e2e.cluster.dev_cluster import PATIENCE_S
from tests.pythons import python_of
from tests.upgrade.chain import chain_in
from tests.upgrade.released import RELEASES, check_out, each_of
from veil.base.types import Address
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.founding_check import FoundingVerdict, check_founding
from veil.cluster.chain.transactions.signer import LocalSigner

_FOUND = """
import asyncio, sys
from pathlib import Path
from {chain}.organisations.founding import Founder, found_registry
from {chain}.transactions.signer import LocalSigner
from {base}.identity import Identity
deployer = LocalSigner.load(Path(sys.argv[2]))
founder = Founder(name="alpha", identity=Identity.generate(), account=LocalSigner.generate().address)
founded = asyncio.run(found_registry([sys.argv[1]], deployer, founder))
print(founded.registry, founded.block)
"""


@pytest.mark.parametrize("release", each_of(list(RELEASES)[list(RELEASES).index("0.8.0") :]))
async def test_a_released_founding_passes(release: str, tmp_path: Path) -> None:
    tree = check_out(release, tmp_path)
    packages = {"chain": "veil.cluster.chain", "base": "veil.base"}
    program = _FOUND.format(**packages if (tree / "veil" / "cluster").is_dir() else {"chain": "veil.chain", "base": "veil"})
    deployer = LocalSigner.generate()
    deployer.save(tmp_path / "deployer.key")
    async with chain_in(tmp_path / "chain") as started:
        await started.fund(deployer.address)
        command = [python_of(tree), "-c", program, started.rpc_url, str(tmp_path / "deployer.key")]
        environment = {**os.environ, "PYTHONPATH": str(tree)}
        printed = await asyncio.to_thread(subprocess.check_output, command, cwd=tree, env=environment, timeout=PATIENCE_S)
        registry, block = printed.decode().split()
        chain = RegistryChain(started.rpc_url, Address(registry), deployer, deploy_block=int(block))
        try:
            await chain.start()
            check = await check_founding(chain)
        finally:
            await chain.close()
    assert check.verdict is FoundingVerdict.RELEASED, check.reason
