"""Implements `veil undelete`, which takes the data of a deleted claim back."""

import click

from veil.client.command_line.claims import claim_named, output_option
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, progress


@click.command(epilog=examples({"get a claim back that was deleted by mistake": "veil undelete pvc/files"}))
@click.argument("claim")
@output_option
@namespace_option
@click.pass_obj
def undelete(connection: NodeConnection, claim: str, output: str, namespace: str) -> None:
    """Take the data of a deleted PersistentVolumeClaim back.

    Its node holds the data for seven days. A new claim of that name that waits gets it; without one, the deleted claim returns.

    A claim that `veil undelete` makes has no annotations: apply its manifest again, with Helm by --take-ownership. Once a
    program has started on the new claim, `veil undelete` refuses.
    """
    from veil.client import claims

    where = connection.namespace(namespace)
    name = claim_named(claim)
    with connection.client() as client, progress(f"taking {name} back"):
        claim_object = client.send(claims.undelete(where, name))
    node = claim_object["status"].get("veilNode")
    message = f"persistentvolumeclaim/{name} has its data again" + (f", on {node}" if node else "")
    click.echo(message if output == "text" else dump(claim_object, output))
