"""Reads a committee file, which names the holders of key shares. Each member's entry is a report that its own node signed."""

import base64
import binascii
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from msgspec.structs import asdict
from nacl.exceptions import CryptoError
from nacl.public import PublicKey, SealedBox

from veil.base.identity import Identity, parse_peer_id, peer_id_text
from veil.base.types import ClusterId, Epoch, PeerId
from veil.errors import ConfigInvalid, ManifestInvalid, Untrusted
from veil.model.manifest.parse import load
from veil.model.manifest.validation.validate import validate
from veil.model.manifest.values.located import Located
from veil.model.wire.codec import decode, decode_one_of, encode
from veil.model.wire.nodes import ClassReport, SealingReport
from veil.model.wire.signed import Signed, sign, verify_signature
from veil.secrecy.fhe.circuits.spec import Parameters

_HINT = "each member's entry is what `veil key classes` prints on its machine"

PROBE_INPUTS: dict[Parameters, bytes] = {
    "plain": bytes.fromhex("caa7d8ad68d6fe638a6a788f02aecdd9c249d0f2b574dba265d5a57ea47b7329"),
    "flooded": bytes.fromhex("a8ef753dc70193ee96b758c0e7969ada4124cec4cb7dc06f377ceabe247bafcc"),
}
PROBE_RESULTS: dict[Parameters, bytes] = {
    "plain": bytes.fromhex("538a8c3f3a875df24ba74126a50efac334e883f248cfd2f752f0753a99982d29"),
    "flooded": bytes.fromhex("f9536e7466d0d51f765ca6fc0d00913c3ffe50f974832ca7b9c6e7c893b1b41f"),
}
"""A report names a few fixed look-ups, and their result, by these digests.

Releases before 0.9.0 compute and compare them. This release has the same result on every machine
(tests/integration/fhe/kernel/probe.py).
"""


@dataclass(frozen=True, slots=True)
class Committee:
    """Holds the members' reports. ``reports[i]`` belongs to the member with Shamir index i+1."""

    reports: tuple[ClassReport, ...]

    @property
    def peers(self) -> tuple[PeerId, ...]:
        return tuple(PeerId(report.peer) for report in self.reports)

    def one_time_keys(self, epoch: Epoch) -> dict[PeerId, bytes]:
        """Returns the sealing keys of those members whose entry has one for ``epoch``."""
        sealing = (report for report in self.reports if isinstance(report, SealingReport))
        return {PeerId(report.peer): report.sealing_key for report in sealing if report.epoch == epoch}

    @property
    def abstaining(self) -> tuple[PeerId, ...]:
        """The members whose release, one before 0.9.0, computes other bytes under their C library."""
        return tuple(PeerId(report.peer) for report in self.reports if PROBE_RESULTS[report.parameters] not in report.classes)

    def without_key(self, epoch: Epoch) -> tuple[PeerId, ...]:
        """Returns the members whose entry is from a release before 0.7.0, or was made for another epoch."""
        keys = self.one_time_keys(epoch)
        return tuple(peer for peer in self.peers if peer not in keys)

    def sealing_keys(self, epoch: Epoch) -> tuple[bytes, ...]:
        """Returns each member's one-time key for ``epoch``, in committee order. Raises ConfigInvalid while a member has none."""
        if lacking := self.without_key(epoch):
            raise ConfigInvalid(lacking_keys(lacking, epoch), hint=how_to_get_keys(epoch))
        return tuple(self.one_time_keys(epoch).values())


def lacking_keys(members: Collection[PeerId], epoch: Epoch) -> str:
    """Returns the message that the entries of ``members`` are not for ``epoch``."""
    return f"the committee file has no one-time key for epoch {epoch} of {', '.join(map(peer_id_text, members))}"


def how_to_get_keys(epoch: Epoch) -> str:
    """Returns the hint for members without a one-time key."""
    return f"have these members run `veil key classes --epoch {epoch}` with Veil 0.7.0 or later, and replace their entries"


def sign_report(
    identity: Identity, cluster: ClusterId, parameters: Parameters, sealing: tuple[Epoch, bytes] | None = None
) -> str:
    """Returns this node's signed report, as a committee file has it.

    ``sealing`` is an epoch and the one-time key for it. Without it the report has the form that releases before 0.7.0 read.
    """
    report = ClassReport(
        peer=identity.peer_id, parameters=parameters, inputs=PROBE_INPUTS[parameters], classes=(PROBE_RESULTS[parameters],)
    )
    if sealing is not None:
        report = SealingReport(**asdict(report), epoch=sealing[0], sealing_key=sealing[1])
    return base64.b64encode(encode(sign(identity, cluster, report))).decode()


def entry(peer: PeerId, report: str) -> str:
    """Returns the member's lines below ``spec.members``."""
    return f"  - peer: {peer_id_text(peer)}\n    report: {report}\n"


def read_committee(path: Path, cluster: ClusterId, known: Collection[PeerId]) -> Committee:
    """Returns the members in a file, each with its verified report; ``known`` are the registry's members.

    Raises ManifestInvalid with every error and its line, ConfigInvalid for a file that cannot be read.
    """
    try:
        documents = load(path.read_bytes(), str(path))
    except OSError as error:
        raise ConfigInvalid(f"{path} cannot be read: {error.strerror}", hint=_HINT) from error
    if len(documents) != 1:
        raise ConfigInvalid(f"{path} has {len(documents)} documents, one Committee is expected")
    return committee_of(documents[0], cluster, known)


def committee_of(located: Located, cluster: ClusterId, known: Collection[PeerId]) -> Committee:
    """Does what :func:`read_committee` does, for a document that is parsed already."""
    obj = validate(located, kinds=("Committee",))
    errors = []
    reports = []
    seen = dict[PeerId, int]()
    for index, member in enumerate(obj["spec"]["members"]):
        where = ("spec", "members", index)
        peer = parse_peer_id(member["peer"])
        if peer in seen:
            errors.append(located.error((*where, "peer"), f"is already listed, in line {seen[peer]}"))
        elif peer not in known:
            errors.append(located.error((*where, "peer"), "is not an Active or Cordoned node of the registry"))
        seen.setdefault(peer, located.line_of((*where, "peer")))
        try:
            reports.append(read_report(member["report"], cluster, peer))
        except Untrusted as error:
            errors.append(located.error((*where, "report"), error.message))
    if errors:
        raise ManifestInvalid(errors, hint=_HINT)
    return Committee(tuple(reports))


def read_report(text: str, cluster: ClusterId, peer: PeerId) -> ClassReport:
    """Returns what :func:`sign_report` was given at ``peer``. Raises Untrusted."""
    try:
        signed = decode(base64.b64decode(text, validate=True), Signed)
        report = decode_one_of(signed.body, ClassReport, SealingReport)
    except (binascii.Error, ValueError) as error:
        raise Untrusted("is not base64") from error
    except Untrusted as error:
        raise Untrusted("is not a signed class report of this version") from error
    if signed.signer != peer:
        raise Untrusted(f"was signed by {peer_id_text(PeerId(signed.signer))}, not by this peer")
    try:
        verify_signature(signed.signature, cluster, report, by=peer)
    except Untrusted as error:
        raise Untrusted("has no valid signature for this cluster") from error
    if report.peer != peer:
        raise Untrusted("is about another peer")
    if isinstance(report, SealingReport):
        try:
            SealedBox(PublicKey(report.sealing_key)).encrypt(b"")
        except CryptoError as error:  # a point of low order would stop the ceremony at its end, with nobody to blame
            raise Untrusted("has a one-time key that nothing can be sealed to") from error
    return report


def check_enough_agree(committee: Committee, threshold: int) -> None:
    """Raises ConfigInvalid if too few members would evaluate to check a decision."""
    if len(committee.peers) - len(committee.abstaining) < min(threshold + 1, len(committee.peers)):
        raise ConfigInvalid(
            f"too few members could evaluate: {', '.join(map(peer_id_text, committee.abstaining))} compute other bytes",
            hint="update Veil there, run `veil key classes` again, and replace their entries",
        )
