"""`veil login` as a person runs it, and the real kubectl and Helm with the kubeconfig that it writes."""

import asyncio
import shlex
import shutil
from unittest.mock import Mock

import pytest

from tests.oidc.office import ROOT, VEIL, Office
from tests.oidc.provider import ADA, RunningProvider
from veil.base.settings.groups import OidcSettings
from veil.cli.signin.trust import trusted_authority
from veil.client import kubeconfig
from veil.client.authorities import fingerprint_of
from veil.client.blocking import token_config
from veil.errors import Untrusted

HELM = shutil.which("helm") or shutil.which("helm", path=str(ROOT / ".setup" / "clients" / "helm" / "bin"))


@pytest.mark.skipif(HELM is None or shutil.which("kubectl") is None, reason="there is no helm or no kubectl")
async def test_tools_work_side_by_side_while_the_session_is_renewed(office: Office) -> None:
    shared = await office.run(*VEIL, "login", "--share", VEIL_DIR=str(office.directory))
    ran = await office.run(*VEIL, *shlex.split(shared.out)[1:])
    assert f"signed in as {ADA}" in ran.out, ran.err
    assert office.kubeconfig.stat().st_mode & 0o777 == 0o600
    await office.run(HELM, "create", "shop")
    commands = [("kubectl", "get", "deployment", "web"), (*VEIL, "get", "workload", "web"), (HELM, "install", "shop", "./shop")]
    _, *results = await asyncio.gather(office.later(6 * 86400), *(office.run(*command) for command in commands))
    assert [one.code for one in results] == [0, 0, 0], results
    await office.later(6 * 86400)
    assert f'User "{ADA}" cannot list' in (await office.run("kubectl", "get", "secrets", "-A")).err
    assert {user for user, _ in office.logged()} == {ADA}

    assert (await office.run(*VEIL, "logout")).code == 0
    assert "run `veil login`" in (await office.run(*VEIL, "get", "workloads")).err
    assert (await office.run(*VEIL, "login")).code == 0
    assert (await office.run("kubectl", "get", "deployment", "shop")).code == 0


async def test_over_ssh_a_code_signs_in_and_other_contexts_stay(office: Office) -> None:
    kubeconfig.write(office.kubeconfig, {"emergency": token_config(office.server, office.authority, "kept")}, "emergency")
    ran = await office.run(*VEIL, "login", office.server, "-n", "shop", SSH_CONNECTION="yes")
    assert (ran.code, "Confirm the code" in ran.err) == (0, True), ran.err
    config = kubeconfig.load(office.kubeconfig)
    assert ((await office.user(config.token.reveal().decode()))["username"], config.namespace) == (ADA, "shop")
    assert kubeconfig.load(office.kubeconfig, "emergency").token.reveal() == b"kept"


async def test_a_node_that_nobody_vouches_for_gets_no_sign_in(office: Office, provider: RunningProvider) -> None:
    other = provider.settings.authorities.read_text()

    async def refusal(*options: str) -> str:
        ran = await office.run(*VEIL, "login", office.server, *options)
        assert (ran.code, office.sign_ins.tokens.valid()) == (Untrusted.exit_code, [])
        return ran.err

    assert "does not know the certificate authority" in await refusal()
    assert "another fingerprint" in await refusal("--fingerprint", fingerprint_of(other))
    kubeconfig.write(office.kubeconfig, {"old": token_config(office.server, other, "old")}, "old")
    assert "not by the authority in your kubeconfig" in await refusal()
    (office.endpoint.directory / "ca.crt").write_text(other)  # it shows an authority that has not signed its certificate
    assert "the server's certificate is not" in await refusal("--fingerprint", fingerprint_of(other))


async def test_a_person_at_a_terminal_compares_the_fingerprint(office: Office, monkeypatch: pytest.MonkeyPatch) -> None:
    confirm = Mock(side_effect=[True, False])
    monkeypatch.setattr("sys.stdin", Mock(isatty=lambda: True))
    monkeypatch.setattr("click.confirm", confirm)
    assert await asyncio.to_thread(trusted_authority, office.server, "", None) == office.authority
    assert fingerprint_of(office.authority) in confirm.call_args.args[0]
    with pytest.raises(Untrusted):
        await asyncio.to_thread(trusted_authority, office.server, "", None)
    monkeypatch.setenv("SSL_CERT_FILE", str(office.endpoint.directory / "ca.crt"))
    assert await asyncio.to_thread(trusted_authority, office.server, "", None) == ""


async def test_without_a_provider_programs_get_tokens(office: Office) -> None:
    await office.restart(OidcSettings())
    assert "VEIL_OIDC_ISSUER" in (await office.login()).err
    made = await office.run(*VEIL, "token", "create", "--role", "view", "-o", "kubeconfig", VEIL_DIR=str(office.directory))
    office.kubeconfig.write_text(made.out)
    assert "web" in (await office.run(*VEIL, "get", "workloads")).out
    assert "cannot delete" in (await office.run(*VEIL, "delete", "workload", "web")).err
