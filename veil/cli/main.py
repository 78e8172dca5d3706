"""Runs `veil`: finds the command, runs it, and prints an error as one line and a hint.

A command's module is imported only when the command is used: `veil` is started often, and most commands need little of Veil.
Exit codes are those of the error (:mod:`veil.errors`): 1 for wrong input, 2 for a part that is down, 3 for something
that is not what it claims to be.
"""

import atexit
import gc
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from types import ModuleType

import click

from veil import __version__
from veil.base.output import screen
from veil.base.output.account_names import accounts_in, with_names
from veil.client.command_line.connection import NodeConnection
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import print_error
from veil.errors import ConfigInvalid, VeilError

SECTIONS = {
    "Run workloads": {
        "apply": ("objects.apply", "create or change objects from manifests"),
        "diff": ("objects.diff", "show what manifests would change"),
        "fits": ("objects.fits", "ask whether workloads would find places"),
        "delete": ("objects.delete", "delete objects"),
        "get": ("objects.get", "list objects"),
        "describe": ("objects.describe", "show an object in detail"),
        "edit": ("objects.edit", "change an object in an editor"),
        "scale": ("objects.scale", "change how many replicas a workload has"),
        "label": ("objects.label", "set or remove labels"),
        "annotate": ("objects.annotate", "set or remove annotations"),
        "rollout": ("instances.rollout", "roll out a new template, follow it, undo it"),
        "restart": ("instances.restart", "restart a Pod on its node"),
        "undelete": ("objects.claims.undelete", "take the data of a deleted claim back"),
        "discard": ("objects.claims.discard", "let a new claim start without the old data"),
        "convert": ("objects.convert", "turn a compose file into manifests"),
    },
    "See what happens": {
        "why": ("diagnosis.why", "explain why something waits, and what to do"),
        "logs": ("instances.logs", "print the logs of a Pod or a workload"),
        "top": ("instances.top", "show the CPU and memory that Pods use"),
        "wait": ("objects.wait", "wait for a condition or a deletion"),
        "exec": ("instances.exec", "run a command in a container"),
        "cp": ("instances.cp", "copy files to and from containers"),
        "port-forward": ("instances.port_forward", "reach a Pod's ports from this machine"),
        "explain": ("objects.explain", "show the fields of a kind"),
        "audit": ("registry.audit", "check that a placement was correct"),
        "ui": ("ui", "open the console in a browser"),
    },
    "Sign in": {
        "login": ("signin.login", "sign in with your organisation's account"),
        "logout": ("signin.logout", "end your session"),
        "token": ("signin.token", "create, list and revoke tokens for programs"),
        "auth": ("signin.auth", "show who you are, and what you may do"),
    },
    "Found a cluster": {
        "found": ("founding.found", "found a cluster on this machine"),
        "invite": ("founding.invite", "invite an organisation or a machine"),
        "join": ("founding.join", "join a cluster with an invitation"),
        "approve": ("founding.approve", "admit a joiner by its six words"),
        "status": ("founding.status", "show the cluster, and who has to act"),
    },
    "Run a node": {
        "node": ("nodes.node", "set up, run, register and retire a node"),
        "lend": ("nodes.lend", "show and change what a node lends"),
        "image": ("nodes.image", "load container images into a node"),
        "dataset": ("nodes.dataset", "decide what runs on a node's datasets"),
        "evaluator": ("nodes.evaluator", "install what key committee members need"),
        "chain": ("chain.chain", "run and repair the members' own chain"),
        "doctor": ("diagnosis.doctor", "check a node and its machine"),
        "kubeconfig": ("kubeconfig", "print a kubeconfig for kubectl and others"),
    },
    "Run a cluster": {
        "registry": ("registry.registry", "deploy and govern the registry contract"),
        "organisation": ("registry.organisation", "list, rename and expel organisations"),
        "policy": ("registry.policy", "show and change the cluster's rules"),
        "key": ("registry.key", "create and rotate the cluster's keys"),
        "namespace": ("registry.namespace", "share a namespace with other accounts"),
        "dispute": ("registry.dispute", "accuse a node, and decide accusations"),
    },
    "This machine": {
        "dev": ("dev", "run a whole cluster on this machine"),
        "version": ("version", "show the versions of veil and of the node"),
        "completion": ("completion", "print the completion for bash, zsh or fish"),
        "help": ("help", "show the help of a command"),
    },
}
"""The headings of `veil --help`. Each command has its module below ``veil.cli``, and its line in the list.

The commands of features are not here: :func:`sections` adds them.
"""

_MODULES = {name: module for commands in SECTIONS.values() for name, (module, _) in commands.items()}
_OLD_NAMES = {"cluster": "registry.registry", "role": "registry.role", "rights": "registry.rights"}

INTERRUPTED = 130

COLLECT_AFTER = 50_000
"""How many new objects start Python's collector. Most commands end before that, and their imports make no garbage."""


def sections() -> dict[str, dict[str, tuple[str, str]]]:
    """Returns all commands by heading, those of the features too. Each has its module's full name, and its line in the list."""
    from veil.features import modules_named

    features = modules_named("commands")
    listed: dict[str, dict[str, tuple[str, str]]] = {title: {} for title in SECTIONS}
    for title, commands in SECTIONS.items():
        for name, (module, text) in commands.items():
            listed[title][name] = (f"veil.cli.{module}", text)
            for feature in features:
                if name == feature.AFTER:
                    listed[title] |= _commands_of(feature)
    return listed


def _commands_of(feature: ModuleType) -> dict[str, tuple[str, str]]:
    return {name: (f"{feature.__name__}.{name.replace('-', '_')}", text) for name, text in feature.COMMANDS.items()}


def _module_of(name: str) -> str | None:
    """Returns the full name of a command's module. It looks at the features last, so that other commands import none."""
    if module := _MODULES.get(name) or _OLD_NAMES.get(name):
        return f"veil.cli.{module}"
    for commands in sections().values():
        if name in commands:
            return commands[name][0]
    return None


def _add_names(error: VeilError, connection: NodeConnection) -> None:
    """Puts organisations' names beside the accounts of the error that ends a command, from its registry or its node."""
    text = f"{error.message} {error.hint}"
    if accounts_in(text):
        from veil.cli.accounts import names_in

        names = names_in(text) or connection.names_in(text)
        error.message = with_names(error.message, names)
        error.hint = with_names(error.hint, names)


class Commands(CommandGroup):
    """Imports a command when it is used. The command has the name of its module."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [name for commands in sections().values() for name in commands]

    def old_names(self) -> list[str]:
        return list(_OLD_NAMES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        module = _module_of(cmd_name)
        if module is None:
            return None
        command: click.Command = getattr(import_module(module), module.rpartition(".")[2])
        return command

    def invoke(self, ctx: click.Context) -> object:
        try:
            return super().invoke(ctx)
        except VeilError as error:
            if ctx.obj is not None:
                error.hint = ctx.obj.hint_for(error)
                _add_names(error, ctx.obj)
            raise

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.list_commands(ctx)))
        for title, commands in sections().items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), text) for name, (_, text) in commands.items()])


@click.command(
    cls=Commands, context_settings={"help_option_names": ["-h", "--help"]}, epilog="`veil help COMMAND` explains a command."
)
@click.option("--kubeconfig", type=click.Path(path_type=Path), help="the kubeconfig (default: VEIL_KUBECONFIG, ~/.veil/config)")
@click.option("--context", "context", default="", help="the kubeconfig's context to use")
@click.version_option(__version__, message="veil %(version)s")
@click.pass_context
def veil(ctx: click.Context, kubeconfig: Path | None, context: str) -> None:
    """Run containers on machines that do not trust each other, placed under encryption."""
    ctx.obj = NodeConnection(kubeconfig, context)


def run(arguments: Sequence[str]) -> int:
    """Runs one command line, and returns the exit code."""
    try:
        result = veil.main(list(arguments), prog_name="veil", standalone_mode=False)
    except click.exceptions.NoArgsIsHelpError as error:
        click.echo(error.format_message())
        return 0
    except click.UsageError as error:
        from veil.client.command_line.usage_errors import to_veil_error

        print_error(to_veil_error(error))
        return ConfigInvalid.exit_code
    except click.ClickException as error:
        print_error(ConfigInvalid(error.format_message()))
        return ConfigInvalid.exit_code
    except VeilError as error:
        print_error(error)
        return error.exit_code
    except ModuleNotFoundError as error:
        from veil.cli.missing_parts import explain_missing

        print_error(explain_missing(error))
        return ConfigInvalid.exit_code
    except KeyboardInterrupt, click.Abort:
        return INTERRUPTED
    except BrokenPipeError:
        sys.stderr.close()
        return 0
    return result if isinstance(result, int) else 0


def main() -> None:
    """Runs `veil` as the console script."""
    from veil.cli.utf8 import begin_in_utf8

    begin_in_utf8()
    screen.begin()
    gc.set_threshold(COLLECT_AFTER)
    codes: list[int] = []
    atexit.register(_leave, codes)  # the first to be registered runs last
    codes.append(run(sys.argv[1:]))
    sys.exit(codes[0])


def _leave(codes: Sequence[int]) -> None:
    """Ends the process after its threads and other exit handlers. Taking all modules apart would be a tenth of a command's time.

    It leaves the end to the interpreter when the command has no exit code, or when its output cannot be written.
    """
    for code in codes:
        with suppress(OSError, ValueError, AttributeError):  # a stream is broken, closed or absent
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(code)
