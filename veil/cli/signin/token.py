"""Implements `veil token`, which manages tokens for programs. Each has one role and an expiry."""

from dataclasses import replace
from urllib.parse import quote

import click
import msgspec

from veil.base.output.printable import printable
from veil.base.types import Obj, Secret
from veil.cli.local_address import note_if_local
from veil.client.command_line.connection import NodeConnection, namespace_option, parse_duration
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns, dump
from veil.client.requests import Call
from veil.client.sign_in import PROGRAM_PREFIX, SESSION_PREFIX, TOKENS, TokenWish
from veil.errors import ConfigInvalid


@click.group(cls=CommandGroup)
def token() -> None:
    """Create, list and revoke tokens for programs. A token is valid at the node that made it."""


@token.command(short_help="create a token with one role")
@click.argument("name", default="")
@click.option("--role", required=True, help="view, edit, admin, node-operator or another ClusterRole")
@namespace_option
@click.option("-A", "--all-namespaces", is_flag=True, help="give the role in all namespaces, and for the node itself")
@click.option("--expires", default="30d", show_default=True, help="how long the token is valid")
@click.option("-o", "--output", type=click.Choice(["json", "yaml", "kubeconfig"]), help="print more than the token")
@click.pass_obj
def create(
    connection: NodeConnection, name: str, role: str, namespace: str, all_namespaces: bool, expires: str, output: str | None
) -> None:
    """Create a token, and print it once. You can give it only permissions that you have.

    The node adds random digits to NAME. For example: `veil token create ci --role edit -n shop -o kubeconfig`.

    You need the permission to bind the role, as admin has in its namespace. A token cannot create tokens. A token is valid only
    at the node that made it, for at most ten years. Each user can have 256 there.
    """
    from veil.client import kubeconfig

    if namespace and all_namespaces:
        raise ConfigInvalid("--namespace cannot be combined with --all-namespaces", hint="leave out one of them")
    namespace = connection.namespace(namespace)
    wish = TokenWish(role, "" if all_namespaces else namespace, round(min(parse_duration(expires), 2**53)), name)
    if output == "kubeconfig" and connection.config().socket is not None:
        raise ConfigInvalid("the node's socket asks for no token", hint="use a kubeconfig with the node's https:// address")
    answer = _send(connection, Call(method="POST", path=TOKENS, body=msgspec.json.encode(wish)))
    if output == "kubeconfig":
        config = replace(connection.config(), token=Secret(answer["token"].encode()), plugin=None, namespace=namespace)
        click.echo(kubeconfig.dump({answer["name"]: config}, answer["name"]), nl=False)
        note_if_local(config.server)
    elif output:
        click.echo(dump(answer, output))
    else:
        click.echo(printable(answer["token"]))
        click.echo(printable(f"token {answer['name']} expires at {answer['expires']}; it is shown only now"), err=True)


@token.command("list", short_help="list tokens and sessions")
@click.option("-o", "--output", type=click.Choice(["json", "yaml"]), help="print JSON or YAML instead of a table")
@click.pass_obj
def list_tokens(connection: NodeConnection, output: str | None) -> None:
    """List the tokens and people's sessions that you may revoke."""
    answer = _send(connection, Call(method="GET", path=TOKENS))
    rows = [
        [
            item["name"],
            item["user"],
            item["role"],
            item["namespace"] or (item["role"] and "(all)"),
            item["createdBy"],
            item["expires"],
        ]
        for item in answer["items"]
    ]
    if output:
        click.echo(dump(answer, output))
    elif rows:
        click.echo("\n".join(columns(["NAME", "USER", "ROLE", "NAMESPACE", "CREATED BY", "EXPIRES"], rows)))
    else:
        click.echo("no tokens", err=True)


@token.command(short_help="end a token or a session")
@click.argument("name")
@click.option("-o", "--output", type=click.Choice(["json", "yaml"]), help="print what was revoked")
@click.pass_obj
def revoke(connection: NodeConnection, name: str, output: str | None) -> None:
    """Revoke a token or a session. Its watches, logs and shells end too.

    You can list and revoke your own tokens and sessions, and the tokens of namespaces whose RoleBindings you may delete. With
    the permission to delete ClusterRoleBindings, you can end anyone's session.
    """
    if name.startswith((PROGRAM_PREFIX, SESSION_PREFIX)) and len(name.rpartition("-")[2]) > 32:  # the access log would get it
        raise ConfigInvalid("that is a token, and not its name", hint="`veil token list` shows the names")
    revoked = _send(connection, Call(method="DELETE", path=f"{TOKENS}/{quote(name, safe='')}"))
    click.echo(dump(revoked, output) if output else f"token {name} revoked")


def _send(connection: NodeConnection, call: Call) -> Obj:
    with connection.client() as client:
        return client.send(call)
