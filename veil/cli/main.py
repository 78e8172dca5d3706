"""`veil`: finds the verb, runs it, says in one line what went wrong and in another what to do.

Modules of verbs are imported when their verb is used: `veil` is started often, and most of Veil is not needed for most of it.
Exit codes are those of the error (:mod:`veil.errors`): 1 for what the user gave, 2 for a part that is down, 3 for something
that is not what it claims to be.
"""

import sys
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

import click

from veil import screen
from veil.cli.output import print_error
from veil.errors import ConfigInvalid, VeilError


class Section(NamedTuple):
    """One heading of `veil --help`, with its commands and the package that holds their modules."""

    title: str
    package: str
    commands: dict[str, str]


SECTIONS = (
    Section(
        "Objects",
        "veil.cli.objects",
        {
            "apply": "create or change objects from manifests",
            "get": "list objects",
            "describe": "show an object in detail: conditions, instances, placement",
            "diff": "show what manifests would change",
            "edit": "change an object in an editor",
            "label": "set labels of objects",
            "annotate": "set notes of objects",
            "scale": "change how many replicas a workload has",
            "wait": "wait for a condition or for a deletion",
            "delete": "delete objects",
            "explain": "show the fields of a kind",
            "convert": "print a compose file as manifests",
        },
    ),
    Section(
        "Instances",
        "veil.cli.instances",
        {
            "logs": "show the logs of an instance or of all replicas of a workload",
            "exec": "run a command in a container",
            "cp": "copy files to and from containers",
            "port-forward": "reach ports of an instance from this machine",
            "top": "show what instances use",
            "restart": "restart an instance on the node where it runs",
            "rollout": "replace a workload's instances, and see how far that is",
        },
    ),
    Section(
        "Diagnosis",
        "veil.cli.diagnosis",
        {
            "why": "explain why something waits, and what to do",
            "doctor": "check a node and its surroundings",
        },
    ),
    Section(
        "Nodes",
        "veil.cli.nodes",
        {
            "node": "run and register nodes",
            "image": "container images of a node",
            "evaluator": "install what members of a key committee need",
        },
    ),
    Section(
        "Registry",
        "veil.cli.registry",
        {
            "cluster": "deploy and administer a cluster",
            "policy": "what the cluster has agreed on",
            "key": "keys and key epochs",
            "role": "who may administer the registry",
            "rights": "who may do what in a namespace",
            "audit": "check a placement afterwards, and say who lied",
            "dispute": "accuse a node over what is on chain, and decide",
        },
    ),
    Section(
        "Other commands",
        "veil.cli",
        {
            "dev": "a whole cluster on this machine",
            "gitops": "follow Git repositories",
            "ui": "open the console in a browser",
            "kubeconfig": "print the kubeconfig for kubectl and other tools",
            "completion": "print the completion for bash, zsh or fish",
            "version": "show the versions of veil and of the node",
        },
    ),
)

INTERRUPTED = 130


class Commands(click.Group):
    """Finds each command in the module of its name, in the package of its section."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [name for section in SECTIONS for name in section.commands]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        package = next((section.package for section in SECTIONS if cmd_name in section.commands), None)
        if package is None:
            return None
        module = cmd_name.replace("-", "_")
        command: click.Command = getattr(import_module(f"{package}.{module}"), module)
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.list_commands(ctx)))
        for section in SECTIONS:
            with formatter.section(section.title):
                formatter.write_dl([(name.ljust(width), text) for name, text in section.commands.items()])


@click.command(cls=Commands, context_settings={"help_option_names": ["-h", "--help"]})
@click.option("--kubeconfig", type=click.Path(path_type=Path), help="instead of VEIL_KUBECONFIG or ~/.veil/config")
@click.option("--context", "context", default="", help="the kubeconfig's context to use")
@click.pass_context
def veil(ctx: click.Context, kubeconfig: Path | None, context: str) -> None:
    """Run containers on machines that do not trust each other, placed under encryption."""
    from veil.cli.connection import NodeConnection

    ctx.obj = NodeConnection(kubeconfig, context)


def run(arguments: Sequence[str]) -> int:
    """One invocation; gives back the exit code."""
    try:
        left_with = veil.main(list(arguments), prog_name="veil", standalone_mode=False)
    except click.UsageError as error:
        where = error.ctx.command_path if error.ctx else "veil"
        print_error(ConfigInvalid(error.format_message(), hint=f"see `{where} --help`"))
        return ConfigInvalid.exit_code
    except click.ClickException as error:
        print_error(ConfigInvalid(error.format_message()))
        return ConfigInvalid.exit_code
    except VeilError as error:
        print_error(error)
        return error.exit_code
    except (KeyboardInterrupt, click.Abort):
        return INTERRUPTED
    except BrokenPipeError:
        sys.stderr.close()
        return 0
    return left_with if isinstance(left_with, int) else 0


def main() -> None:
    """The console script."""
    from veil.cli.utf8 import begin_in_utf8

    begin_in_utf8()
    screen.begin()
    sys.exit(run(sys.argv[1:]))
