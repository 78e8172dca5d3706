"""Keeps a joint epoch out of a cluster while a member cannot read it, or while its dealers are not who it says.

Signatures show that the named keys agreed. Only the registry shows that these keys are nodes of different organisations.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from veil.base.types import PeerId
from veil.cli.registry import sealed_marks
from veil.cli.registry.least_version import nodes_known_to
from veil.model.wire import compatibility

if TYPE_CHECKING:
    from veil.model.store.projection import Projection
    from veil.model.store.rows import NodeRow
    from veil.model.wire.nodes import KeyEpoch


def check_all_read_joint(directory: Path, members: Mapping[PeerId, NodeRow], *, otherwise: str = "") -> None:
    """Raises Conflict, with the names, while a member is too old or the node in ``directory`` has not heard its version.

    Raises NodeUnavailable when that node does not answer. ``otherwise`` ends the hint with the command's other way out.
    """
    sealed_marks.check_all_run(compatibility.JOINT_EPOCHS, "an epoch of several dealers", directory, members, otherwise=otherwise)


def too_old_for_twins(directory: Path, projection: Projection) -> list[str]:
    """Names the members that cannot read an epoch of twins, or whose version is unknown. Raises NodeUnavailable.

    The list is empty once the least version has twins. Otherwise a cheat could report an old version to force a ceremony with
    runs, in which cheating has a chance.
    """
    from veil.model.wire.policy import least_version_in

    if compatibility.TWIN_EPOCHS.is_in(least_version_in(projection.policy())):
        return []
    return sealed_marks.too_old(projection.members(), nodes_known_to(directory), compatibility.TWIN_EPOCHS.since)


def check_usable(epoch: KeyEpoch, projection: Projection, directory: Path, *, otherwise: str = "") -> None:
    """Raises Untrusted or Conflict for an epoch that some member would refuse; NodeUnavailable.

    The hint ends with ``otherwise``. It never offers the weaker keys that older nodes could use.
    """
    from veil.model.wire.dealers import TwinKeyEpoch, check_dealers, dealers_of

    check_dealers(projection.cluster, epoch)
    if isinstance(epoch, TwinKeyEpoch):
        epoch_kind = "an epoch of twin dealers"
        sealed_marks.check_all_run(compatibility.TWIN_EPOCHS, epoch_kind, directory, projection.members(), otherwise=otherwise)
    elif dealers_of(epoch):
        check_all_read_joint(directory, projection.members(), otherwise=otherwise)
    elif epoch.seals_marks:
        sealed_marks.check_members_support_sealed_marks(directory, projection.members(), otherwise=otherwise)
    if not epoch.has_archives:
        sealed_marks.check_committee_has_circuits(directory, projection.members(), epoch.committee, otherwise=otherwise)


def check_independent(epoch: KeyEpoch, members: Mapping[PeerId, NodeRow]) -> None:
    """Raises Untrusted unless the dealers that ``epoch`` names are ``members`` of different organisations."""
    from veil.base.identity import peer_id_text
    from veil.errors import Untrusted
    from veil.model.wire.dealers import dealers_of

    dealers = dealers_of(epoch)
    hint = "hold a ceremony whose dealers are members of different organisations"
    if strangers := [peer_id_text(dealer) for dealer in dealers if dealer not in members]:
        raise Untrusted(
            f"these dealers of epoch {epoch.epoch} are not Active or Cordoned nodes of the registry: {', '.join(strangers)}",
            hint=hint,
        )
    organisations = [members[dealer].organisation for dealer in dealers]
    if related := [members[dealer].name for dealer in dealers if organisations.count(members[dealer].organisation) > 1]:
        raise Untrusted(f"these dealers of epoch {epoch.epoch} share an organisation: {', '.join(related)}", hint=hint)


def doubted_trust(epoch: KeyEpoch, members: Mapping[PeerId, NodeRow]) -> str:
    """Returns why one party may have made a published epoch that names dealers; empty if the registry gives no reason.

    The contract accepts any epoch from the administrator of keys. A doubt is no error, because an honest dealer can leave.
    """
    from veil.errors import Untrusted

    try:
        check_independent(epoch, members)
    except Untrusted as error:
        return f"{error.message}. Unless you know who ran them during the ceremony, one party may have had the whole secret key"
    return ""
