"""Tells the user of a policy command which weaker limits nodes do not apply yet (:mod:`veil.cluster.chain.events.notices`)."""

from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from veil.model.store.projection import Projection


def warn_of_notice(projection: Projection, policy: bytes) -> None:
    """Warns if ``policy``, which is about to be set, has to wait."""
    from veil.model.store.weakening import notice_s, weakened

    waits_s = notice_s(projection.policy())
    weaker = weakened(projection.policy(), policy)
    if waits_s and weaker and projection.epochs():
        when = f"after a notice of {waits_s / 3600:g} hours, and warn their operators"
        click.echo(f"warning: this weakens {', '.join(weaker)}: nodes apply that {when}", err=True)


def warn_of_announced(projection: Projection) -> None:
    from veil.model.store.announced import announcements

    for sentence in announcements(projection):
        click.echo(f"warning: {sentence}", err=True)
