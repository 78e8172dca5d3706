"""Says which changes of the policy weaken a limit that protects nodes, and what is in force while they wait. It is pure.

It reads only those limits, so nodes agree on the answer also where one of them cannot read the rest of a policy.
"""

from collections.abc import Callable

from msgspec import ValidationError, convert

from veil.errors import WireInvalid
from veil.model.wire import compatibility
from veil.model.wire.codec import Fields, canonical, fields_of
from veil.model.wire.policy import DECISIONS_PER_CANDIDATE, SIGNERS_FIELD, ClusterPolicy


def raises_limit(before: int, after: int) -> bool:
    """True if ``after`` allows more, where 0 allows any number."""
    return before != 0 and not 0 < after <= before


def _more_decisions(old: ClusterPolicy, new: ClusterPolicy) -> bool:
    """True if ``new`` allows more decisions for each candidate.

    A return to the default counts too: that is no limit at all in an epoch with pads
    (:func:`veil.secrecy.placement.promises.candidate_limit`).
    """
    before = old.decisions_per_candidate
    after = new.decisions_per_candidate
    return after > before or after == DECISIONS_PER_CANDIDATE != before


def _more_signers(old: ClusterPolicy, new: ClusterPolicy) -> bool:
    return bool(old.signers) and not (new.signers and set(new.signers) <= set(old.signers))


_LIMITS: dict[str, tuple[str, Callable[[ClusterPolicy, ClusterPolicy], bool]]] = {
    "min_candidates": ("minCandidates", lambda old, new: new.min_candidates < old.min_candidates),
    "replicas_per_hour": ("replicasPerHour", lambda old, new: raises_limit(old.replicas_per_hour, new.replicas_per_hour)),
    "decisions_per_candidate": ("decisionsPerCandidate", _more_decisions),
    "profile": ("profile", lambda old, new: new.profile not in (old.profile, "default")),
    "least_version": ("leastVersion", lambda old, new: new.least_version < old.least_version),
    "notice_s": ("noticeSeconds", lambda old, new: new.notice_s < old.notice_s),
    "sealed_by_default": ("sealedByDefault", lambda old, new: new.sealed_by_default < old.sealed_by_default),
    SIGNERS_FIELD: ("signers", _more_signers),
}
"""By each limit's written name: its name for users, and whether a change weakens it."""


def limits_in(content: bytes) -> ClusterPolicy | None:
    """Returns a policy with only the limits in the registry's bytes; None if not even those can be read."""
    try:
        limits = {name: value for name, value in _fields(content).items() if name in _LIMITS}
        return convert(limits, ClusterPolicy, builtin_types=(bytes,))
    except WireInvalid, ValidationError:
        return None


def notice_s(in_force: bytes) -> int:
    """Returns how long a weakening waits under this policy. It is 0 while older nodes, which would not wait, take part."""
    limits = limits_in(in_force)
    return limits.notice_s if limits is not None and compatibility.NOTICES.is_in(limits.least_version) else 0


def weakened(before: bytes, after: bytes) -> list[str]:
    """Returns the users' names of the limits that ``after`` weakens: all of them, if it cannot be read."""
    return [_LIMITS[name][0] for name in _weaker(before, after)]


def meanwhile(in_force: bytes, announced: bytes) -> bytes:
    """Returns ``announced`` with each limit that it weakens as it is ``in_force``.

    A signer that it drops ends at once, unless no signer would be left: a policy without signers allows every image.
    """
    if not (weaker := _weaker(in_force, announced)):
        return announced
    if limits_in(announced) is None:
        return in_force
    old = _fields(in_force)
    new = _fields(announced)
    fields = {name: value for name, value in new.items() if name not in weaker} | {
        name: old[name] for name in weaker if name in old
    }
    if SIGNERS_FIELD in weaker and (kept := [signer for signer in old[SIGNERS_FIELD] if signer in new.get(SIGNERS_FIELD, ())]):
        fields[SIGNERS_FIELD] = kept
    return canonical([ClusterPolicy.__struct_config__.tag, fields])


def _weaker(before: bytes, after: bytes) -> list[str]:
    old = limits_in(before)
    new = limits_in(after)
    if old is None or new is None:
        return [] if before == after else list(_LIMITS)
    return [name for name, (_, is_weaker) in _LIMITS.items() if is_weaker(old, new)]


def _fields(content: bytes) -> Fields:
    return fields_of(content, ClusterPolicy) if content else {}
