"""Writes what a ceremony of one dealer leaves, with small material."""

from dataclasses import replace

from tests.integration.cli.registry_place import Place
from tests.unit.node.epochs.published import MATERIAL, others, sealed_to
from veil.base.types import Epoch, PeerId
from veil.secrecy.ceremony.epoch_files import save_epoch
from veil.secrecy.ceremony.publication import publication
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.keys.ceremony import CeremonyResult


def dealt(place: Place, number: int, *, sealed: bool, member: PeerId | None = None) -> str:
    """Returns the directory of a ceremony whose committee is outside the cluster, but for ``member``."""
    (choose,), committee = MATERIAL.circuits, (member, others()[0]) if member else others()
    circuits = (choose, CircuitSpec("default", "top", 4, 2)) if sealed else (choose,)
    material = replace(MATERIAL, epoch=Epoch(number), circuits=circuits)
    directory = place.root / f"epoch-{number}"
    save_epoch(directory, *publication(CeremonyResult(material, sealed_to(*committee)), committee))
    return str(directory)
