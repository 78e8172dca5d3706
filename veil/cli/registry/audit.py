"""Implements `veil audit`, which checks a placement: leaf, signatures, digests, decision; on a committee member the evaluation.

The node does the checking, because it has the chain, the keys and (as a member) the telemetry.
Ask a node that you trust, ideally a member of the round's committee.
"""

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import click

from veil.client.command_line.connection import NodeConnection, namespace_option
from veil.client.command_line.output import columns, dump
from veil.errors import NodeUnavailable, Untrusted

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient

PLACEMENT = re.compile(r"[0-9]+-[0-9]+(-[0-9]+)?")
EXIT_CODES = {"agreed": 0, "incomplete": NodeUnavailable.exit_code, "lie": Untrusted.exit_code}
_COLOURS = {"lie": "red", "missing": "yellow"}


@click.command()
@click.argument("target", metavar="PLACEMENT|POD")
@click.option("-o", "--output", type=click.Choice(["table", "json"]), default="table", help="the output format")
@click.option(
    "--contract", is_flag=True, help="also verify the record on the chain; the RPC endpoint then learns which placement you check"
)
@click.option("--transcript", is_flag=True, help="print this node's transcript of the round as JSON")
@namespace_option
@click.pass_obj
def audit(connection: NodeConnection, target: str, output: str, contract: bool, transcript: bool, namespace: str) -> None:
    """Check that a placement was correct, and name any node that lied.

    Name a placement from `veil get placements`, or a Pod. A member of the round's committee also repeats the evaluation, as
    long as it keeps the transcript. The exit code is 0 if everything agrees, 2 if evidence is missing, and 3 if a node lied.

    The checks `log`, `leaves` and `leaf` confirm that the shard's coordinator wrote the record, and that the chain has what the
    node shows. With --contract, the contract verifies the record too.

    The checks `opening`, `inputs` and `left out` confirm that an authorised node opened the round, and that the candidates'
    inputs and the reasons to exclude nodes are authentic. The checks `one story`, `named` and `demand` confirm that the
    coordinator showed this member the same round, about this workload's demand.

    The checks `partials` and `decision` confirm that enough members decrypted the decision, and that it marks the winner. On a
    committee member, `telemetry` and `evaluation` confirm that candidates sent what they had committed to, and that the signed
    result follows from it.

    Without a round, `takeover` confirms that the replica took over a place that its node had, and that was left to it. Audit
    the append that it names, too. `home` confirms that a node which got an offer without a decision is the owner's.

    Nodes keep transcripts for 24 hours by default (`veil policy set --transcript-retention-s`). After that, only the record on
    the chain can be checked. After a key rotation, the decryption cannot be checked.

    Each node declares its own free capacity. An audit cannot tell whether that figure is true, or which nodes were eligible at
    the time.

    A transcript has the marks of the nodes that got an offer. An audit cannot tell how the coordinator chose among the marked
    nodes.

    To detect a wrong decryption share, one member more than the threshold must have answered. To name the member, two more.

    A round that placed nothing cannot be audited. Its transcript is in transcripts/ in the node's directory.
    """
    from dataclasses import replace

    from veil.client import requests
    from veil.client.kinds import PLACEMENTS

    with connection.client() as client:
        name, query = _placement(client, target, connection.namespace(namespace))
        request = requests.get(PLACEMENTS, name, subresource="transcript" if transcript else "audit")
        answer = client.send(replace(request, query=query | ({"contract": "true"} if contract else {})))
    if transcript or output == "json":
        click.echo(dump(answer, "json"))
    else:
        click.echo("\n".join(_report(answer)))
    if not transcript:
        raise click.exceptions.Exit(EXIT_CODES.get(answer["verdict"], Untrusted.exit_code))


def _placement(client: BlockingClient, target: str, namespace: str) -> tuple[str, dict[str, str]]:
    """Returns the name of the placement that ``target`` means, and the query that goes with it.

    A node lists only the leaves that it keeps; the query has it fetch another. Raises NotFound, ConfigInvalid.
    """
    from veil.cli.instance_names import instance_called
    from veil.client.kinds import INSTANCES, PLACEMENTS, PODS, find
    from veil.errors import ConfigInvalid, NotFound

    kind, slash, name = target.rpartition("/")
    resource = find(kind) if slash else PLACEMENTS if PLACEMENT.fullmatch(name) else INSTANCES
    if resource == PLACEMENTS:
        return name, {}
    if resource not in (INSTANCES, PODS):
        raise ConfigInvalid(f"{resource.plural} are not audited", hint="`veil audit PLACEMENT` or `veil audit POD`")
    instance = instance_called(client, name, namespace) or client.get(INSTANCES, name, namespace)
    status = instance.get("status") or {}
    placement = status.get("placement")
    if not placement:
        raise NotFound(f"Pod {name} has no placement yet", hint=f"`veil why {name}` says what it waits for")
    placements = client.list(PLACEMENTS, labels=f"veil.dev/shard={placement['shard']}")["items"]
    names = [item["metadata"]["name"] for item in placements if item["spec"].get("leaf") == placement["leaf"]]
    return (str(names[0]), {}) if names else (f"{placement['shard']}-{placement['sequence']}", {"leaf": placement["leaf"]})


def _report(answer: dict[str, Any]) -> Iterator[str]:
    yield f"placement {answer['placement']}, block {answer['block']}"
    if "workload" in answer:
        winner = answer["winner"]["node"] or answer["winner"]["peer"]
        replica = f"{answer['workload']} replica {answer['replica']}"
        yield f"{replica} on {winner}, round {answer['round'][:8]}, key epoch {answer['epoch']}"
    rows = [
        [check["check"], check["state"], ", ".join(map(_name, check["liars"])), check["message"]] for check in answer["checks"]
    ]
    header, *lines = columns(["CHECK", "STATE", "WHO", "WHAT"], rows)
    yield header
    for check, line in zip(answer["checks"], lines, strict=True):
        colour = _COLOURS.get(check["state"])
        yield click.style(line, fg=colour) if colour else line
    yield _verdict(answer)


def _verdict(answer: dict[str, Any]) -> str:
    if answer["verdict"] == "lie":
        liars = ", ".join(map(_name, answer["liars"]))
        return click.style(
            f"a lie: by {liars}" if liars else "a lie: the evidence does not show by which node", fg="red", bold=True
        )
    if answer["verdict"] == "incomplete":
        missing = ", ".join(check["check"] for check in answer["checks"] if check["state"] == "missing")
        return click.style(f"not enough at hand: {missing}; nothing that is there is a lie", fg="yellow")
    evaluation_note = ", evaluated again" if answer["reevaluated"] else "; ask a member of the committee to evaluate it again"
    if any(check["check"] == "takeover" for check in answer["checks"]):
        evaluation_note = "; it took over a place, so there is no decision to evaluate"
    if any(check["check"] == "home" for check in answer["checks"]):
        evaluation_note = "; it went to a node of its owner, so there is no decision to evaluate"
    unchecked = "" if answer.get("checked", True) else "; the decryption cannot be checked (DecryptionUnchecked)"
    return click.style(f"all agrees{evaluation_note}{unchecked}", fg="green")


def _name(peer: dict[str, Any]) -> str:
    return str(peer["node"] or peer["peer"])
