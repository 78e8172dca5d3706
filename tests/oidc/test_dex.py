"""Sign-in with Dex, whose client is the one in docs/how-to/sign-in.md."""

import asyncio
import json
import os
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import yaml

from tests.doubles.ports import free_port
from tests.oidc.office import ROOT, VEIL, WAY_BACK, open_office
from tests.oidc.provider import TYPED, answers
from veil.api.access.tls import ApiCertificates, ensure_certificates
from veil.base.settings.groups import OidcSettings
from veil.base.types import Obj, SystemClock

DEX = os.environ.get("DEX", "")
PERSON = {
    "email": TYPED["login"],
    "hash": "$2b$10$1ioYS/Lc8ah3QTgFnRLzTe.w9TXHNbBsiFbzip3zZSjCeg9jtvrpm",  # bcrypt, of the password that is typed
    "username": "ada",
    "userID": "1",
    "groups": ["shop"],
}

pytestmark = [pytest.mark.skipif(not DEX, reason="no Dex: `make test-dex DEX=PATH`"), pytest.mark.timeout(300)]


def client_of_the_manual(port: int) -> Obj:
    block = (ROOT / "docs" / "how-to" / "sign-in.md").read_text().split("```yaml")[1].split("```")[0]
    (client,) = yaml.safe_load(block.replace("8250", str(port)))["staticClients"]
    client["redirectURIs"].append(WAY_BACK)
    return client


@asynccontextmanager
async def running(home: Path, config: Obj, files: ApiCertificates) -> AsyncIterator[None]:
    (home / "dex.json").write_text(json.dumps(config))
    with subprocess.Popen([DEX, "serve", home / "dex.json"]) as process:
        try:
            while not await answers(f"{config['issuer']}/keys", files):
                assert process.poll() is None
                await asyncio.sleep(0.2)
            yield
        finally:
            process.kill()


@pytest.mark.parametrize("has_secret", [True, False])
async def test_a_person_has_several_sessions_outlasts_an_outage_and_is_deleted(tmp_path: Path, has_secret: bool) -> None:
    address, port = f"127.0.0.1:{free_port()}", free_port()
    files, client = ensure_certificates(tmp_path / "tls", ["127.0.0.1"], SystemClock()), client_of_the_manual(port)
    (secret := tmp_path / "secret").write_text(client["secret"])
    config = {
        "issuer": f"https://{address}",
        "web": {"https": address, "tlsCert": str(files.certificate), "tlsKey": str(files.key)},
        "storage": {"type": "sqlite3", "config": {"file": str(tmp_path / "dex.db")}},
        "oauth2": {"skipApprovalScreen": True},
        "staticClients": [client if has_secret else client | {"secret": "", "public": True}],
        "enablePasswordDB": True,
        "staticPasswords": [PERSON],
    }
    settings = OidcSettings(
        issuer=config["issuer"], client_id=client["id"], client_secret_file=secret if has_secret else None, authorities=files.ca
    )
    async with open_office(tmp_path, settings) as office:

        async def renewed() -> list[bool]:
            await office.later()
            return [record.session.confirmed_s == office.clock.time_s for record in office.sign_ins.tokens.valid()]

        async with running(tmp_path, config, files):
            for ran in (await office.login(SSH_CONNECTION="yes"), await office.run(*VEIL, "login", "--port", str(port))):
                assert "groups: oidc:shop" in ran.out, ran.err
            await office.sign_ins.sign_out(await office.session())
            assert [await renewed(), await renewed()] == [[True, True]] * 2
        await office.restart()
        assert await renewed() == [False, False]
        assert "web" in (await office.run("kubectl", "get", "deployments")).out
        # Dex answers 500 if another person has the name, and hangs if no person has it.
        for people in ([PERSON | {"userID": "2"}], []):
            async with running(tmp_path, config | {"staticPasswords": people}, files):
                assert await renewed() == [False, False]
                assert "does not confirm your session" in (await office.run(*VEIL, "get", "workloads")).err
            async with running(tmp_path, config, files):
                assert await renewed() == [True, True]
                assert "web" in (await office.run(*VEIL, "get", "workloads")).out
