"""Keeps a member of the key committee in the cluster until new keys are made without it."""

from pathlib import Path

import click

from veil.base.types import PeerId
from veil.cli.diagnosis.node_checks import ADVICE
from veil.cli.registry.registration import fetched_epoch
from veil.errors import Conflict
from veil.model.store.projection import Projection
from veil.model.store.rows import MEMBER_STATUSES


def refuse_holder(directory: Path, projection: Projection, peer: PeerId, *, force: bool) -> None:
    """Raises Conflict if the member ``peer`` holds a share of the active or the next key epoch.

    It only warns with ``force``, for the cluster's last member, and where the node in ``directory`` has not fetched the epoch.
    """
    members = {row.peer for row in projection.nodes() if row.status in MEMBER_STATUSES}
    if peer not in members:
        return
    for row in filter(None, (projection.active_epoch(), projection.next_epoch())):
        epoch = fetched_epoch(directory, row.digest)
        if epoch is None:
            click.echo(f"warning: {directory} lacks key epoch {row.epoch}; `veil doctor` shows if a holder has left", err=True)
        elif peer in epoch.committee:
            message = f"the node holds a share of key epoch {row.epoch}"
            if not force and len(members) > 1:
                raise Conflict(message, hint=f"first {ADVICE['KeyHolders']}. Add --force if that cannot wait")
            click.echo(f"warning: {message}; {ADVICE['KeyHolders']}", err=True)
