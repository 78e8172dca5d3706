"""Describes a key epoch as the verbs of `veil key` print it."""

from typing import TYPE_CHECKING, Any

import click

from veil.cli.released.open_marks import ROTATE, SHOWS_ORDER

if TYPE_CHECKING:
    from veil.model.wire.nodes import KeyEpoch


def epoch_fields(epoch: KeyEpoch) -> dict[str, Any]:
    from veil.base.identity import peer_id_text
    from veil.base.types import PeerId
    from veil.model.wire.dealers import origin_fields

    return {
        "epoch": epoch.epoch,
        "mode": epoch.mode,
        "parameters": epoch.parameters,
        "sealsMarks": epoch.seals_marks,
        **origin_fields(epoch),
        "threshold": epoch.threshold,
        "committee": [peer_id_text(PeerId(peer)) for peer in epoch.committee],
        "circuits": [circuit.name for circuit in epoch.circuits],
        "class": [class_digest.hex()[:12] for class_digest in epoch.classes],
        "maxDecryptions": epoch.max_decryptions,
        "floodingBits": epoch.flooding_bits,
    }


def warn_of_open_marks(fields: dict[str, Any]) -> None:
    if fields.get("sealsMarks") is False:
        click.echo(f"warning: in epoch {fields['epoch']} {SHOWS_ORDER}; {ROTATE}", err=True)
