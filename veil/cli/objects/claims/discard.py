"""Implements `veil discard`, which lets a new claim start empty, though a node holds the data of a deleted one of its name."""

import click

from veil.client.command_line.claims import claim_named, output_option
from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump


@click.command(epilog=examples({"start without the data of the claim that was deleted": "veil discard pvc/files"}))
@click.argument("claim")
@output_option
@namespace_option
@click.pass_obj
def discard(connection: NodeConnection, claim: str, output: str, namespace: str) -> None:
    """Let a new PersistentVolumeClaim start empty, without the data of a deleted one of its name.

    This holds for the present claim alone. Once a program starts on it, `veil undelete` cannot bring the old data back.
    Its node removes that data seven days after the deletion.
    """
    from veil.client.kinds import CLAIMS
    from veil.errors import Conflict
    from veil.model.manifest.claims import STARTS_EMPTY, is_terminating, starts_empty

    where = connection.namespace(namespace)
    name = claim_named(claim)
    with connection.client() as client:
        live = client.get(CLAIMS, name, where)
        if is_terminating(live):
            hint = "stop the pods that use it, apply it again when it is gone, and discard the data then"
            raise Conflict(f"the claim {name} is still being deleted", hint=hint)
        if live["status"]["phase"] == "Bound" and not starts_empty(live):
            raise Conflict(
                f"the claim {name} waits for nothing, and keeps its data", hint=f"`veil describe pvc/{name}` shows its state"
            )
        updated_claim = client.patch(CLAIMS, name, {"metadata": {"labels": {STARTS_EMPTY: live["metadata"]["uid"]}}}, where)
    message = f"persistentvolumeclaim/{name} starts without the data of an earlier claim"
    click.echo(message if output == "text" else dump(updated_claim, output))
