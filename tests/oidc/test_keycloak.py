"""Sign-in with Keycloak, set up as docs/how-to/sign-in.md says."""

import asyncio
import json
import os
import shutil
import signal
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.doubles.ports import free_port
from tests.oidc.office import ROOT, VEIL, open_office
from tests.oidc.provider import ADA, TYPED, answers, trusting_session
from veil.api.access.tls import ApiCertificates, ensure_certificates
from veil.base.settings.groups import OidcSettings
from veil.base.types import SystemClock

KEYCLOAK = ROOT / ".setup" / "keycloak"
GROUPS = {"claim.name": "groups", "full.path": "false", "id.token.claim": "true"}
CLIENT = {
    "clientId": "veil",
    "secret": "of the nodes",
    "redirectUris": ["http://127.0.0.1/callback"],
    "attributes": {"oauth2.device.authorization.grant.enabled": "true", "pkce.code.challenge.method": "S256"},
    "protocolMappers": [
        {"name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper", "config": GROUPS}
    ],
}
USER = {
    "id": "ada",
    "username": "ada",
    "firstName": "Ada",
    "lastName": "Lovelace",
    "email": "ada@example.org",
    "emailVerified": True,
    "enabled": True,
    "groups": ["shop"],
    "realmRoles": ["offline_access"],
    "credentials": [{"type": "password", "value": TYPED["password"]}],
}
REALM = {
    "realm": "staff",
    "enabled": True,
    "accessTokenLifespan": 8 * 3600,  # the node's clock is ahead
    "revokeRefreshToken": True,
    "groups": [{"name": "shop"}],
    "clients": [CLIENT],
    "users": [USER],
}

pytestmark = [pytest.mark.skipif(not KEYCLOAK.exists(), reason="no Keycloak: `make test-keycloak`"), pytest.mark.timeout(1200)]


@asynccontextmanager
async def running(home: Path, port: int, files: ApiCertificates) -> AsyncIterator[None]:
    command = [home / "bin" / "kc.sh", "start-dev", "--import-realm", "--cache=local", "--http-host=127.0.0.1"]
    command += [f"--http-port={free_port()}", f"--https-port={port}"]
    command += [f"--https-certificate-file={files.certificate}", f"--https-certificate-key-file={files.key}"]
    administrator = {"KC_BOOTSTRAP_ADMIN_USERNAME": "admin", "KC_BOOTSTRAP_ADMIN_PASSWORD": "admin"}
    variables = {**os.environ, **administrator, "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1"}
    with subprocess.Popen(command, env=variables, start_new_session=True) as process:
        try:
            while not await answers(f"https://127.0.0.1:{port}/realms/staff", files):
                assert process.poll() is None
                await asyncio.sleep(1)
            yield
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)


async def administer(server: str, files: ApiCertificates, method: str, path: str, body: object) -> None:
    login = {"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": "admin"}
    async with trusting_session(files) as session:
        given = await (await session.post(f"{server}/realms/master/protocol/openid-connect/token", data=login)).json()
        headers = {"Authorization": f"Bearer {given['access_token']}"}
        await session.request(method, f"{server}/admin/realms/staff/{path}", json=body, headers=headers)


async def test_a_person_signs_in_outlasts_an_outage_and_a_new_key_and_is_disabled(tmp_path: Path) -> None:
    home, port = shutil.copytree(KEYCLOAK, tmp_path / "keycloak"), free_port()
    (home / "data" / "import").mkdir(parents=True)
    (home / "data" / "import" / "staff-realm.json").write_text(json.dumps(REALM))
    (secret := tmp_path / "secret").write_text(CLIENT["secret"])
    files, server = ensure_certificates(tmp_path / "tls", ["127.0.0.1"], SystemClock()), f"https://127.0.0.1:{port}"
    settings = OidcSettings(issuer=f"{server}/realms/staff", client_id="veil", client_secret_file=secret, authorities=files.ca)
    async with open_office(tmp_path, settings) as office:

        async def renewed() -> list[bool]:
            await office.later()
            return [one.session.confirmed_s == office.clock.time_s for one in office.sign_ins.tokens.valid()]

        async with running(home, port, files):
            for variables in ({}, {"SSH_CONNECTION": "yes"}):
                ran = await office.login(**variables)
                assert f"signed in as {ADA}" in ran.out, ran.err
            assert await renewed() == [True, True]
        await office.restart()
        assert await renewed() == [False, False]
        assert "web" in (await office.run("kubectl", "get", "deployments")).out
        async with running(home, port, files):
            key = {"name": "new", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider"}
            await administer(server, files, "POST", "components", {**key, "config": {"priority": ["200"]}})
            assert await renewed() == [True, True]
            await administer(server, files, "PUT", "users/ada", {"enabled": False})
            assert await renewed() == []
        assert "run `veil login`" in (await office.run(*VEIL, "get", "workloads")).err
