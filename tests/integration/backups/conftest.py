"""The real restic: Debian's, which users have, and a current one."""

import os
import shutil
from pathlib import Path

import pytest

from tests.integration.backups.claims import TOOLS, CopiedClaim


@pytest.fixture(params=["restic", str(TOOLS / "restic" / "bin" / "restic")], ids=["debian", "current"])
def claim(request: pytest.FixtureRequest, tmp_path: Path) -> CopiedClaim:
    if os.geteuid():
        pytest.skip("owners and small disks need root")
    if not shutil.which(request.param):
        pytest.skip(f"no {request.param}: `make setup .setup/restic/bin/restic` installs it")
    return CopiedClaim(tmp_path, request.param)
