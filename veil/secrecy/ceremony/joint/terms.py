"""Says in words how two dealers' terms differ.

The terms are Veil's version, the epoch, the dealers, the number of runs, the plan, the committee with its sealing keys, and
the names of the circuits with the sizes of their keys.
"""

from collections.abc import Iterable, Iterator, Mapping

from veil.base.identity import peer_id_text
from veil.base.output.printable import printable
from veil.base.types import PeerId
from veil.model.wire.peers.joint_ceremony import CeremonyTerms

DealerNames = Mapping[PeerId, str]
"""Holds the names by which messages call the dealers."""


def listed(names: DealerNames, peers: Iterable[bytes]) -> str:
    """Returns the nodes by name, and by peer ID those that have none here."""
    return ", ".join(names.get(PeerId(peer)) or peer_id_text(PeerId(peer)) for peer in peers)


def differences(theirs: CeremonyTerms, ours: CeremonyTerms, names: DealerNames) -> str:
    """Returns what ``theirs`` has in place of ``ours``, to stand after "has". It is empty for the same terms."""
    return printable("; ".join(_differences(theirs, ours, names)))


def _differences(theirs: CeremonyTerms, ours: CeremonyTerms, names: DealerNames) -> Iterator[str]:
    for what, there, here in (
        ("Veil", theirs.version, ours.version),
        ("epoch", theirs.epoch, ours.epoch),
        ("the mode", theirs.mode, ours.mode),
        ("the parameter set", theirs.parameters, ours.parameters),
        ("a threshold of", theirs.threshold, ours.threshold),
    ):
        if there != here:
            yield f"{what} {there}, not {here}"
    if theirs.has_twins != ours.has_twins:
        yield ", not ".join("twins" if terms.has_twins else f"--runs {terms.runs}" for terms in (theirs, ours))
    elif theirs.runs != ours.runs:
        yield f"--runs {theirs.runs}, not {ours.runs}"
    if theirs.dealers != ours.dealers:
        yield f"the dealers {listed(names, theirs.dealers)}, not {listed(names, ours.dealers)}"
    if theirs.committee != ours.committee:
        yield f"the committee {listed(names, theirs.committee)}, not {listed(names, ours.committee)}"
    elif theirs.sealing_keys != ours.sealing_keys:
        other = [member for member, key in zip(ours.committee, ours.sealing_keys, strict=True) if key not in theirs.sealing_keys]
        yield f"a committee file with another entry of {listed(names, other) or 'a member'}"
    if theirs.encoding != ours.encoding:
        yield "a plan with other sizes, or from before a change of the least version"
    named_there, named_here = ([name for name, _ in terms.circuits] for terms in (theirs, ours))
    if named_there != named_here:
        yield f"a plan with the circuits {', '.join(named_there)}, not {', '.join(named_here)}"
    elif (theirs.circuits, theirs.determinism_class) != (ours.circuits, ours.determinism_class):
        yield "circuits for keys of other sizes, as with another parameter set or another build of Veil"
