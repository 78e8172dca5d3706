"""A person installs Veil's client with pipx on a machine without a compiler, signs in, and works."""

import asyncio
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.install.environments import CONSTRAINTS, ROOT, Environment, untested
from tests.oidc.office import open_office
from tests.oidc.provider import ADA, running_provider
from veil.cli.main import sections
from veil.client.authorities import fingerprint_of

CLIENT_MB = 260

FOR_NODES = (
    "found research --organisation clinic --address 127.0.0.1 --no-systemd",
    "node run",
    "node reset --yes",
    "chain run",
    "dev up",
)

pytestmark = pytest.mark.timeout(1800)


@pytest.fixture(scope="module")
def pipx(tmp_path_factory: pytest.TempPathFactory) -> Path:
    environment = Environment(tmp_path_factory.mktemp("pipx"))
    environment.run("pip", "install", "pipx")
    return environment.bin / "pipx"


def install(pipx: Path, way: str, home: Path) -> str:
    """Installs from the git URL or from the wheel. Returns the command."""
    (programs := home / "bin").mkdir()
    (programs / "git").symlink_to(str(shutil.which("git")))
    source = f"veil-client @ git+file://{ROOT}#subdirectory=packaging/client"
    if way == "wheel":
        subprocess.run(
            [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", home], cwd=ROOT / "packaging/client", check=True
        )
        source = str(*home.glob("*.whl"))
    variables = {"PATH": str(programs), "PIPX_HOME": str(home), "PIPX_BIN_DIR": str(programs), "PIPX_MAN_DIR": str(home / "man")}
    command = [pipx, "install", "--python", sys.executable, f"--pip-args=--constraint={CONSTRAINTS}", source]
    subprocess.run(command, env=os.environ | variables | {"PIP_ONLY_BINARY": ":all:"}, cwd=home, check=True)
    assert untested(home / "venvs/veil-client") == {"veil-client"}
    size_mb = sum(path.lstat().st_blocks for path in (home / "venvs").rglob("*")) >> 11
    print(f"\n{way}: a client, {size_mb} MB")
    assert size_mb <= CLIENT_MB
    return str(programs / "veil")


@pytest.mark.parametrize("way", ["git", "wheel"])
async def test_it_signs_in_and_applies(way: str, pipx: Path, tmp_path_factory: pytest.TempPathFactory) -> None:
    command = await asyncio.to_thread(install, pipx, way, home := tmp_path_factory.mktemp("laptop"))

    async def veil(words: str, code: int = 0) -> str:
        ran = await office.run(command, *words.split(), PATH=str(home / "bin"), PYTHONPATH="")
        assert ran.code == code, ran
        return ran.out + ran.err

    with running_provider(tmp_path_factory.mktemp("provider")) as provider:
        provider.change(groups={"ada": ["shop"]})
        async with open_office(tmp_path_factory.mktemp("office"), provider.settings) as office:
            assert f"signed in as {ADA}" in await veil(f"login {office.server} --fingerprint {fingerprint_of(office.authority)}")
            await veil("apply -f manifests/hello.yaml")
            assert re.search("^hello ", await veil("get workloads"), re.M)
            await veil("logout")
            for name in (name for commands in sections().values() for name in commands if way == "git"):
                assert "Usage: " in await veil(f"help {name}")
            for words in FOR_NODES:
                assert "only Veil's client is installed" in await veil(f"{words} --dir {home}/node", code=1), words
            assert not (home / "node").exists()
