"""Commands, their options and arguments, from click's own tree; exit codes, from the tables that give them."""

from typing import Any

import click

from tests.unit.surface.entries import Entries, Facts, Name, facts
from veil.api.status import code_and_reason
from veil.cli.main import INTERRUPTED, veil
from veil.cli.registry.audit import EXIT_CODES
from veil.client.command_line.groups import CommandGroup
from veil.errors import VeilError

RENAMED = {
    "cluster scheduled": "registry changes",
    "cluster": "registry",
    "role": "registry role",
    "rights": "namespace rights",
    "node operator": "node set-operator",
    "node payee": "node set-payee",
    "key generate": "node key",
}
"""Released names of commands, with today's. A longer name stands before its beginning."""


def todays_name(path: str) -> str:
    """Returns the path of the same command that has no old name in it."""
    for old, new in (*RENAMED.items(), ("registry scheduled", "registry changes")):
        path = f"{path} ".replace(f"veil {old} ", f"veil {new} ").rstrip()
    return path


def commands() -> Entries:
    return _command(veil, click.Context(veil, info_name="veil", **veil.context_settings))


def _command(command: click.Command, context: click.Context) -> Entries:
    path = context.command_path
    found: Entries = {}
    place = 0
    command._help_option = None  # click keeps the one of the context that asked first, maybe a test's without `veil` above it
    for parameter in command.get_params(context):
        known = parameter.to_info_dict()
        if isinstance(parameter, click.Argument):
            place += 1
            found[Name("commands", path, f"argument {place}")] = _value(known)
        for word in [*parameter.opts, *parameter.secondary_opts] if isinstance(parameter, click.Option) else ():
            found[Name("commands", path, word)] = _option(known, word)
    if isinstance(command, click.Group):
        old_names = command.old_names() if isinstance(command, CommandGroup) else []
        for name in [*command.list_commands(context), *old_names]:
            below = command.get_command(context, name)
            assert below is not None, name
            found[Name("commands", path, name)] = {}
            found |= _command(below, click.Context(below, info_name=name, parent=context, **below.context_settings))
    return found


def _option(known: dict[str, Any], word: str) -> Facts:
    """``also``: what else one can write for it. ``gives``: what the word alone stands for."""
    same = [other for other in known["opts"] if other != word and word in known["opts"]]
    if same and not word.startswith("--"):
        return {"also": same}
    alone = known["is_flag"] or known["flag_value"] is not None
    gives = word in known["opts"] and (True if known["flag_value"] is None else known["flag_value"])
    return _value(known) | facts(also=same, gives=gives if alone else None, repeatable=known["multiple"] or None)


def _value(known: dict[str, Any]) -> Facts:
    """What it takes. Paths are compared as they are written."""
    kind, default = known["type"], known["default"]
    return facts(
        type=kind["name"],
        choices=list(kind.get("choices", ())),
        min=kind.get("min"),
        max=kind.get("max"),
        exists=kind.get("exists") or None,
        required=known["required"] or None,
        nargs=known["nargs"] if known["nargs"] != 1 else None,
        default=default if isinstance(default, bool | int | float | None) else str(default),
        variable=known["envvar"],
    )


def exit_codes() -> Entries:
    """Of each error, with what the API answers for it; of `veil audit`'s verdicts; of Ctrl-C."""
    found: Entries = {Name("exit codes", "veil", "interrupted"): {"code": INTERRUPTED}}
    found |= {Name("exit codes", "veil audit", verdict): {"code": code} for verdict, code in EXIT_CODES.items()}
    waiting = VeilError.__subclasses__()
    while waiting:
        kind = waiting.pop()
        waiting += kind.__subclasses__()
        if kind.__module__ == VeilError.__module__:
            http, reason = code_and_reason(kind(""))
            known = {"code": kind.exit_code, "retryable": kind.retryable, "http": http, "reason": reason}
            found[Name("exit codes", "error", kind.__name__)] = known
    return found
