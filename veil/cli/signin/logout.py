"""Implements `veil logout`: the node ends the kubeconfig's session."""

import click

from veil.client.command_line.connection import NodeConnection
from veil.errors import ConfigInvalid


@click.command()
@click.pass_obj
def logout(connection: NodeConnection) -> None:
    """End the session that `veil login` began. Copies of the kubeconfig stop working too."""
    from veil.client import sign_in
    from veil.client.requests import Call

    config = connection.config()
    if config.token is None or not config.token.reveal().startswith(sign_in.SESSION_PREFIX.encode()):
        raise ConfigInvalid(f"the context {config.context} has no session", hint="`veil token revoke` ends a program's token")
    with connection.client() as client:
        client.send(Call(method="DELETE", path=sign_in.SESSION))
    click.echo(f"signed out at {config.server}")
