"""Empties a node before it leaves, so that no replica keeps running there beside the copy that another node starts."""

import time
from pathlib import Path

from veil.base import presence
from veil.cli.nodes.cordon import ask, drain_timeout_error, print_changes
from veil.client.blocking import BlockingClient, unix_config
from veil.errors import Conflict, NodeUnavailable, NotFound

POLL_S = 1.0
CORDON_READ_S = 60.0
"""How long the node may take to read on the chain that it is cordoned."""


def is_running(directory: Path) -> bool:
    """True if the node in ``directory`` answers on its socket."""
    try:
        with BlockingClient(unix_config(directory / "api.sock")) as client:
            client.version()
    except NodeUnavailable:
        return False
    return True


def refuse_with_remains(directory: Path) -> None:
    """Raises Conflict while the journal of a node that is not running has replicas: containers go on without the node."""
    from veil.model.store.journal import open_journal

    if not presence.exists(directory / "journal.db"):
        return
    journal = open_journal(directory)
    try:
        bindings = [binding for binding in journal.bindings.all() if binding.bound]
    finally:
        journal.close()
    if bindings:
        raise Conflict(
            f"the node is not running, and {len(bindings)} replicas may still run on its machine",
            hint=f"start it (`veil node run --dir {directory}`) and leave again; add --now if that machine is off for good",
        )


def wait_until_empty(directory: Path, name: str, limit_s: float) -> None:
    """Asks the running node to move away what it has, and returns once nothing is left there. Raises DeadlineExceeded."""
    began_s = time.monotonic()
    last_states = dict[str, str]()
    with BlockingClient(unix_config(directory / "api.sock")) as client:
        while True:
            waited_s = time.monotonic() - began_s
            try:
                remaining = ask(client, name)["left"]
            except NotFound:
                return  # the node has read that it is Gone, and stopped serving its Node object
            except Conflict:
                if waited_s > CORDON_READ_S:
                    raise
            else:
                if not remaining:
                    return
                last_states = print_changes(remaining, last_states)
                if waited_s >= limit_s:
                    raise drain_timeout_error(
                        name, remaining, limit_s, "run the command again to continue, or add --now to stop them here"
                    )
            time.sleep(POLL_S)
