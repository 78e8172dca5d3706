"""Gives the node's other parts what they need to know of its key epoch."""

from functools import partial

from veil.base.types import Epoch, Obj, PeerId
from veil.model.store.projection import Projection
from veil.model.wire.dealers import origin_fields
from veil.model.wire.policy import ClusterPolicy
from veil.secrecy.objects.sealing import EpochKeys
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.promises import nearest_limit, organisation_in, organisations_to_decrypt


def epoch_facts(parts: EpochParts | None, projection: Projection, policy: ClusterPolicy) -> Obj:
    """Returns what is public of the epoch, for the status of the Node; without an epoch nothing."""
    if parts is None:
        return {"keyEpoch": {}}
    epoch = parts.key_epoch
    fields = {"epoch": epoch.epoch, "mode": epoch.mode, "parameters": epoch.parameters, "threshold": epoch.threshold}
    fields |= {"committee": len(epoch.committee), "sealsMarks": epoch.seals_marks}
    fields |= {name: value for name, value in origin_fields(epoch).items() if name in ("madeBy", "dealers", "runs")}
    fields["organisationsToDecrypt"] = organisations_to_decrypt(epoch, partial(organisation_in, projection))
    fields["decisionsAllowed"] = nearest_limit(epoch, policy, padded=parts.encryptor.pads_demands).allowed
    return {"keyEpoch": fields | {"holdsShare": parts.decryptor is not None}}


def sealing_keys(parts: EpochParts | None) -> EpochKeys | None:
    """Returns what sealing for the epoch needs."""
    if parts is None:
        return None
    epoch = parts.key_epoch
    return EpochKeys(
        epoch=Epoch(epoch.epoch),
        committee=tuple(PeerId(peer) for peer in epoch.committee),
        threshold=epoch.threshold,
        encryptor=parts.encryptor,
        pads=parts.pads,
        names_shares=epoch.seals_marks,
    )
