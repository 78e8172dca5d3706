"""These parts load the key epochs that a node works with, and guard its shares of them."""

from dataclasses import dataclass
from functools import partial

from veil.cluster.mesh.blobs import BlobStore
from veil.node.epochs.budget import DecryptionBudget
from veil.node.epochs.consent_files import ConsentFiles
from veil.node.epochs.gate import EpochGate
from veil.node.epochs.keeper import EpochKeeper
from veil.node.epochs.loading import EpochLoader
from veil.node.epochs.retired import RetiredEpochs
from veil.node.epochs.share_ownership import ShareClaims
from veil.node.epochs.spent_keys import SpentSealingKeys
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.forward_references import Duty, ForwardReferences
from veil.node.parts.local_resources import LocalResources
from veil.secrecy.ceremony.sealing_keys import SealingKeys


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyEpochs:
    """Holds the loaded epochs, which journal owns each share, and how many decryptions are left."""

    claims: ShareClaims
    gate: EpochGate
    epochs: EpochKeeper
    retired: RetiredEpochs
    spent_keys: SpentSealingKeys
    budget: DecryptionBudget


def make_key_epochs(local: LocalResources, state: ClusterState, forward: ForwardReferences) -> KeyEpochs:
    """Makes the parts; no epoch is loaded until its loop runs."""
    settings = local.settings
    journal = local.journal
    projection = state.projection
    claims = ShareClaims(local.identity, projection, journal.id, lambda: state.follower.caught_up)
    blobs = BlobStore(settings.directory / "blobs")
    loader = EpochLoader(
        identity=local.identity,
        cluster=projection.cluster,
        mesh=state.mesh,
        keys_directory=settings.directory,
        journal=journal,
        claims=claims,
        public_key_file=settings.public_key_file,
        evaluator_threads=settings.evaluator_threads,
        evaluator_engine="concrete" if settings.evaluator_engine == "concrete" else "kernel",
        on_claim=partial(forward.wake, Duty.MEMBERSHIP),
    )
    gate = EpochGate(
        identity=local.identity,
        projection=projection,
        mesh=state.mesh,
        files=ConsentFiles(settings.directory),
        caught_up=lambda: state.follower.caught_up,
        accepts_any=settings.key_epochs == "any",
        on_accepted=partial(forward.wake, Duty.KEY_EPOCH),
    )
    epochs = EpochKeeper(projection=projection, gate=gate, loader=loader, on_parts=forward.epoch_changed)
    return KeyEpochs(
        claims=claims,
        gate=gate,
        epochs=epochs,
        retired=RetiredEpochs(
            blobs, journal, projection, local.clock, retention_s=lambda: state.view.policy().transcript_retention_s
        ),
        spent_keys=SpentSealingKeys(
            SealingKeys(settings.directory),
            peer=local.identity.peer_id,
            shares=journal.shares,
            claims=claims,
            blobs=blobs,
            projection=projection,
            clock=local.clock,
        ),
        budget=DecryptionBudget(journal.rounds, lambda: epochs.parts, state.view.policy, local.clock),
    )
