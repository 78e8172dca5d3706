"""Implements `veil login`, which starts a session at a node, and writes its token into a kubeconfig."""

import os
import re
import shlex
from dataclasses import replace
from pathlib import Path

import click

from veil.base import presence
from veil.base.output.printable import printable
from veil.base.types import Secret
from veil.cli.local_address import note_if_local
from veil.client.command_line.connection import NodeConnection
from veil.errors import ConfigInvalid

_SERVER = re.compile(r"(?:https://)?((?:(?:[a-z0-9_-]{1,63}\.)*[a-z0-9_-]{1,63}|\[[0-9a-f:.]+\])(?::([0-9]{1,5}))?)/?")


@click.command()
@click.argument("url", default="")
@click.option("--fingerprint", default="", help="the SHA-256 of the node's certificate authority, from its operator")
@click.option("--device/--browser", default=None, help="confirm a code elsewhere, or open a browser (default: a code over ssh)")
@click.option("--port", type=click.IntRange(0, 65535), default=0, help="the port on 127.0.0.1 for the browser's way back")
@click.option("-n", "--namespace", default="", help="the namespace that commands use by default")
@click.option("--share", is_flag=True, help="print the command with which colleagues sign in at your node")
@click.pass_obj
def login(
    connection: NodeConnection, url: str, fingerprint: str, device: bool | None, port: int, namespace: str, share: bool
) -> None:
    """Sign in at a node with your organisation's account.

    URL is the address of the node's API; without it, you sign in again at the kubeconfig's node. The command adds a context to
    your kubeconfig, which kubectl and Helm can use too. The node renews the session by itself.

    A session without a refresh token ends after eight hours. The node refuses all sessions after its operator changes its
    issuer or client. A node holds 2,048 sessions, and 16 for each person. A 17th ends that person's next to expire.

    Without a fingerprint the command trusts the authority in your kubeconfig, or else those of your machine, or else asks you
    to compare.

    The node keeps each session's refresh token in api/tokens/, and asks the provider about it and the person's groups every
    five minutes. A session outlives a restart of the node, and new keys of the provider.

    If the provider refuses, as it does for a disabled person, the session ends with its watches, logs and shells. If it
    is up, but the renewal hangs or gets an unexplained HTTP 500, as with Dex for a deleted person, those end too. The session
    then gets 503 until the provider confirms it.

    While the provider is down, nobody can sign in. Sessions go on for seven days, and then get 503 until it is back.
    """
    from veil.cli.signin import flows
    from veil.cli.signin.trust import trusted_authority
    from veil.client import kubeconfig

    if share:
        if url:
            raise ConfigInvalid("--share is about the kubeconfig's node", hint="leave out the address")
        click.echo(_for_colleagues(connection, namespace))
        note_if_local(connection.config().server, "this command")
        return
    path = connection.path.expanduser()
    if not url and not presence.exists(path):
        raise ConfigInvalid("no node is known yet", hint="give its address: `veil login https://node-1.example.org:6443`")
    server = _server(url or connection.config().server)
    _refuse_shared(path)
    name = f"login@{server.removeprefix('https://')}"
    known_config = kubeconfig.of_server(path, server, name)
    node = kubeconfig.KubeConfig(server=server, ca_pem=trusted_authority(server, fingerprint, known_config))
    by_code = not (port or flows.has_browser(os.environ)) if device is None else device
    session = flows.by_device_code(node) if by_code else flows.by_browser(node, port)
    namespace = namespace or (known_config or node).namespace
    kubeconfig.add(path, name, replace(node, token=Secret(session.token.encode()), namespace=namespace))
    click.echo(printable(f"signed in as {session.user} until {session.expires}; groups: {', '.join(session.groups) or 'none'}"))
    for warning in session.warnings:
        click.echo(printable(f"warning: {warning}"), err=True)
    click.echo(f"for kubectl and Helm: export KUBECONFIG={shlex.quote(str(path.absolute()))}")


def _server(url: str) -> str:
    match = _SERVER.fullmatch(url.lower())
    if match is None or int(match[2] or 0) > 65535:
        raise ConfigInvalid(f"{url!r} is not the address of a node's API", hint="for example https://node-1.example.org:6443")
    return f"https://{match[1]}"


def _refuse_shared(path: Path) -> None:
    """Raises ConfigInvalid for a link or a node's own kubeconfig.

    A node and `veil dev` rewrite their kubeconfigs, and link the default one to them.
    """
    if presence.is_symlink(path) or path.match("api/kubeconfig"):
        raise ConfigInvalid(
            f"{path} is a link or a node's own kubeconfig",
            hint="name another file: `export VEIL_KUBECONFIG=~/.veil/login`, and give the node's address",
        )


def _for_colleagues(connection: NodeConnection, namespace: str) -> str:
    from veil.client import sign_in
    from veil.client.authorities import fingerprint_of
    from veil.client.requests import Call

    config = connection.config()
    words = ["veil", "login", _server(config.server), "-n", connection.namespace(namespace)]
    with connection.client() as client:
        authority = client.send(Call(method="GET", path=sign_in.ABOUT))["authority"]
    return shlex.join([*words, "--fingerprint", fingerprint_of(authority)] if config.ca_pem else words)
