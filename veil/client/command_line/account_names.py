"""Asks a node for the names of organisations, for commands that print accounts and do not open the registry."""

from veil.base.output.account_names import is_plain_name
from veil.client.blocking import BlockingClient
from veil.client.kinds import NODES
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import Call
from veil.errors import VeilError

NAMES_WAIT_S = 5.0
"""After this time a command prints accounts without their names."""


def names_at(config: KubeConfig) -> dict[str, str]:
    """Returns the names that a node knows, by account in small letters. A node that is off or refuses has none."""
    try:
        with BlockingClient(config, answer_timeout_s=NAMES_WAIT_S) as client:
            names = client.send(Call(method="GET", path=f"{NODES.prefix}/overview")).get("accounts", {})
    except VeilError:
        return {}
    return {account: name for account, name in names.items() if is_plain_name(name)}
