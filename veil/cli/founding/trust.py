"""Asks a new organisation which organisations may run its workloads. The answer is the list of its first Namespace."""

from collections.abc import Sequence

import click

from veil.client.command_line.output import print_error
from veil.errors import InvalidInput, did_you_mean
from veil.model.manifest.values.organisations import ALL, FIELD
from veil.model.wire.steering import ORGANISATIONS_MAX

QUESTION = f"Which organisations may run your workloads (names with commas, or {ALL})"


def ask_trusted(own: str, members: Sequence[str]) -> list[str]:
    """Asks until the answer is valid. Returns names of ``members``, among them ``own``; none for every organisation.

    The end of input means every organisation. After a rejected answer it raises Abort, because that answer asked for fewer.
    """
    click.echo(
        "An organisation that runs a workload can read its Secrets. Your answer holds for your workloads with and without "
        f"Secrets, in the namespace {own} and in new ones, unless their manifests name others.\n"
        f"Members so far: {', '.join(members)}. Answer {own} for only your own machines. `{ALL}` includes later members.",
        err=True,
    )
    was_rejected = False
    while True:
        try:
            trusted = _read_answer(click.prompt(QUESTION, default=ALL, err=True), own, members)
        except click.Abort as abort:
            if was_rejected or not isinstance(abort.__context__, EOFError):
                raise
            trusted = []
        except InvalidInput as error:
            print_error(error)
            was_rejected = True
            continue
        print_trusted(own, trusted)
        return trusted


def print_trusted(own: str, trusted: Sequence[str]) -> None:
    """Prints which organisations may run the workloads, and how to change that. No names mean every organisation."""
    click.echo(f"{', '.join(trusted) or 'every organisation'} may run your workloads, and read their Secrets", err=True)
    change = f"kubectl patch namespaces.veil.dev {own} --type merge -p 'spec: {{{FIELD}: [{own}, NAME]}}'"
    click.echo(f"to change that later: {change}", err=True)


def _read_answer(text: str, own: str, members: Sequence[str]) -> list[str]:
    names = text.lower().replace(",", " ").split()
    if names == [ALL]:
        return []
    for name in names:
        if name not in members or name == ALL:
            hint = f"{did_you_mean(name, members)}you can add an organisation once it has joined"
            raise InvalidInput(f"there is no member {name!r}", hint=hint)
    if len(trusted := list(dict.fromkeys([own, *names]))) > ORGANISATIONS_MAX:
        raise InvalidInput(f"the list has room for {ORGANISATIONS_MAX} organisations, with yours", hint="name fewer")
    return trusted
