"""Asks a node for the names of organisations, for commands that print accounts and do not open the registry."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from veil.base.output.account_names import accounts_in, with_names
from veil.errors import VeilError

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient


def named_lines(client: "BlockingClient", lines: Iterable[str]) -> str:
    """Returns the lines as one text, with the names that the node knows. A node that is off or refuses adds none."""
    from veil.client.kinds import NODES
    from veil.client.requests import Call

    text = "\n".join(lines)
    if not accounts_in(text):
        return text
    try:
        names = client.send(Call(method="GET", path=f"{NODES.prefix}/overview")).get("accounts", {})
    except VeilError:
        return text
    return with_names(text, {account: name for account, name in names.items() if name.lower() != account})
