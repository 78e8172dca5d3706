"""Implements `veil edit`, which opens an object in an editor, and applies the changes."""

import click

from veil.cli.completion_words import objects
from veil.client.command_line.connection import NodeConnection, names_of, namespace_option
from veil.client.command_line.output import dump, without_notes

ABOUT = "# Save and leave the editor to apply this. An empty file, or one without a change, changes nothing.\n"


@click.command()
@click.argument("words", nargs=-1, required=True, metavar="KIND/NAME", shell_complete=objects)
@namespace_option
@click.pass_obj
def edit(connection: NodeConnection, words: tuple[str, ...], namespace: str) -> None:
    """Change an object in the editor that VISUAL or EDITOR names. If the node refuses the change, the editor shows why."""
    from veil.errors import ConfigInvalid, Conflict, InvalidInput, ManifestInvalid
    from veil.model.manifest.parse import load

    (resource, name), *more = names_of(words)
    if more or not name:
        raise ConfigInvalid("name exactly one object", hint="for example `veil edit deployment/hello`")
    with connection.client() as client:
        live = client.get(resource, name, connection.namespace(namespace))
        original = dump({key: value for key, value in without_notes(live).items() if key != "status"}, "yaml")
        text = original
        refusal = ""
        while True:
            head = ABOUT + "".join(f"# {line}\n" for line in refusal.splitlines())
            edited_text = click.edit(head + text, extension=".yaml")
            text = "".join(line for line in (edited_text or "").splitlines(keepends=True) if not line.startswith("#"))
            if not text.strip() or text.strip() == original.strip():
                if refusal:
                    raise InvalidInput(refusal, hint="nothing was changed")
                click.echo("no change")
                return
            try:
                (document,) = load(text)
                version = {"resourceVersion": live["metadata"]["resourceVersion"]}
                client.update(resource, {**document.value, "metadata": {**document.value["metadata"], **version}})
            except Conflict as error:
                raise Conflict(error.message, hint="the object changed while you edited it: edit it again") from error
            except (ManifestInvalid, InvalidInput, ValueError, TypeError, KeyError) as error:
                if str(error) == refusal:
                    raise
                refusal = str(error)
                continue
            click.echo(f"{resource.singular}/{name} edited")
            return
