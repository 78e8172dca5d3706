"""Sets and removes labels and annotations of objects, by words such as ``tier=front`` and ``tier-``."""

from typing import TYPE_CHECKING

import click

from veil.client.command_line.connection import NodeConnection, names_of

if TYPE_CHECKING:
    from veil.client.kinds import Obj


def mark(connection: NodeConnection, words: tuple[str, ...], field: str, *, done: str, overwrite: bool, namespace: str) -> None:
    """Changes ``field`` of the metadata of all objects that ``words`` name, or of none. It prints the verb ``done`` for each.

    Raises ConfigInvalid for words that name no object or no change, and Conflict if a key has another value already.
    """
    from veil.client.requests import patch
    from veil.errors import ConfigInvalid, Conflict

    new_values, names = _changes_and_names(words)
    if not new_values:
        raise ConfigInvalid(f"`{' '.join(words)}` names no change", hint="say KEY=VALUE, or KEY- to remove it")
    targets = names_of(names) if names else []
    if not targets or not all(name for _, name in targets):
        raise ConfigInvalid(f"`{' '.join(words)}` names no object", hint="for example `deployment/hello tier=front`")
    where = connection.namespace(namespace)
    with connection.client() as client:
        present_marks: list[Obj] = [client.get(resource, name, where)["metadata"].get(field) or {} for resource, name in targets]
        for (resource, name), marks in zip(targets, present_marks, strict=True):
            for key, value in new_values.items():
                if not overwrite and value is not None and marks.get(key, value) != value:
                    raise Conflict(f"{resource.singular}/{name} has {key}={marks[key]}", hint="--overwrite replaces it")
        for (resource, name), marks in zip(targets, present_marks, strict=True):
            change = {key: value for key, value in new_values.items() if marks.get(key) != value}
            if change:
                client.send(patch(resource, name, {"metadata": {field: change}}, where))
            click.echo(f"{resource.singular}/{name} {done if change else 'unchanged'}")


def _changes_and_names(words: tuple[str, ...]) -> tuple[dict[str, str | None], tuple[str, ...]]:
    """Returns each key's new value (None removes the key), and the words that name objects."""
    new_values: dict[str, str | None] = {}
    names = []
    for word in words:
        key, equals, value = word.partition("=")
        if equals:
            new_values[key] = value
        elif word.endswith("-"):
            new_values[word[:-1]] = None
        else:
            names.append(word)
    return new_values, tuple(names)
