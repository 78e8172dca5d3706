"""Shows a joiner how the cluster was founded, before its node starts."""

import click

from veil.base import presence
from veil.cli.founding.machine import NewMachine
from veil.cli.founding.questions import is_attended
from veil.cli.registry import administration
from veil.client.command_line.output import print_warning
from veil.cluster.chain.organisations.founding_check import FoundingVerdict, check_founding
from veil.cluster.chain.organisations.records import read_organisations
from veil.errors import ChainUnavailable, Refused, Untrusted

CONFIRM = "Do you accept that, and start your node?"
ALTERED_HINT = (
    "your node was not started. If a later release founded the cluster, update Veil. Else tell the members, and found it again"
)
NOT_CHECKED_HINT = (
    "your node was not started. Run the command again; on an outside chain, with an endpoint that keeps all blocks and logs. "
    "If that fails too, the invitation may name a false first block: tell the members"
)


async def inspect_founding(machine: NewMachine) -> None:
    """Raises Untrusted or ChainUnavailable unless a release has founded the registry. Asks about the timelock's calls.

    It does nothing once the node has a kubeconfig, so that a member can always start again.
    """
    if presence.exists(machine.directory / "kubeconfig"):
        return
    if machine.answers.is_small:
        print_warning("the registry's founding was not checked: run `veil registry status` once this small member's node runs")
        return

    async def what_is_missing() -> str:
        async with administration.registry(machine.directory, None) as chain:
            _, own_nodes = await chain.read("memberCount", machine.account.address)
        return "" if own_nodes else "the block that admits it"

    # The inviter's word is not enough: until that block, a lone founder can still change everything.
    await machine.until("the registry lists this machine", what_is_missing, "call the inviter")
    with machine.steps.step("a release of Veil founded the registry"):
        async with administration.registry(machine.directory, None) as chain:
            check = await check_founding(chain)
            if check.verdict is FoundingVerdict.ALTERED:
                raise Untrusted(check.reason, hint=ALTERED_HINT)
            if check.verdict is FoundingVerdict.NOT_CHECKED:  # an inviter can cause that, by naming a late first block
                raise ChainUnavailable(check.reason, hint=NOT_CHECKED_HINT)
            members = [row.display_name for row in await read_organisations(chain)]
    machine.steps.note(f"members in the registry: {', '.join(members)}", style="bold")
    if check.timelock_calls:
        heading = "the timelock has made or scheduled these calls since the founding, and their effect was not checked:"
        print_warning("\n".join([heading, *check.timelock_calls]))
        if machine.asks and is_attended() and not click.confirm(CONFIRM, err=True):
            raise Refused("your node was not started", hint="ask the members, then run `veil join` again")
