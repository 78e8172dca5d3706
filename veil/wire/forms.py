"""Chooses which form a node writes: the extensible one where the cluster's least version reads it, and a released one elsewhere.

``extensible`` is always :func:`veil.wire.policy.reads_extensible` of the registry's policy. Reading needs no such choice:
:func:`veil.wire.codec.decode` takes every form. Node infos and the policy are written by their own modules, in the same way.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from msgspec.structs import replace

from veil.errors import InvalidInput, LimitExceeded, WireInvalid
from veil.wire.codec import ExtensibleMessage, M, decode, encode, sha256
from veil.wire.needs import ContainerResources
from veil.wire.objects import ENVELOPE_MAX_BYTES, Annex, Envelope, Resources, encode_envelope
from veil.wire.released.envelope import STEERING_LABELS, EnvelopeV4
from veil.wire.released.resources import ResourcesV1

FIGURES_MAX_BYTES = 420
"""What one container's figures take at most: four reserved ones, and eight quantities of 32 characters with their names."""

GPU_WISH_MAX_BYTES = 240
"""What a GpuWish takes at most: three texts of 64 characters with their names."""

_SPARE_BYTES = 320
"""Room for the names of fields and for ``data_bytes``, and 256 bytes more: CBOR writes a shorter filler's length in fewer."""


def least_version_hint() -> str:
    """Returns the next step for a user whose cluster still writes the released forms."""
    return f"ask an administrator to run `veil policy set --least-version {_since()}` once all nodes are updated"


def _since() -> str:
    from veil.wire import compatibility  # `veil apply` loads it only for a refusal

    return compatibility.EXTENSIBLE_FORMS.version


class WrittenEnvelope(NamedTuple):
    """Holds what the registry gets, and the annex that it names by digest; that is empty where there is none."""

    data: bytes
    annex: bytes = b""


def write_envelope(envelope: Envelope, annex: Annex, *, extensible: bool) -> WrittenEnvelope:
    """Returns the bytes of ``envelope``, which has its labels and places in itself. Raises InvalidInput, LimitExceeded.

    What the registry has no room for moves into ``annex``: the labels first, and then the places, which placement waits for.
    """
    if not extensible:
        with for_older_nodes():
            return WrittenEnvelope(_released_envelope(envelope))
    for rest, content in _shorter_and_shorter(envelope, replace(annex, labels={}, places=())):
        if len(data := encode(rest)) <= ENVELOPE_MAX_BYTES:
            _readable(data, Envelope)
            if content:
                _readable(content, Annex)
            return WrittenEnvelope(data, content)
    with suppress(LimitExceeded):  # without the names of fields it is some bytes shorter: what fitted once goes on fitting
        return WrittenEnvelope(_released_envelope(envelope))
    raise LimitExceeded(
        f"the public envelope takes {len(data)} bytes without its labels, ENVELOPE_MAX_BYTES is {ENVELOPE_MAX_BYTES}",
        hint="shorten nodeSelector, nodeAffinity, apart, organisations or tolerations: these must be on the chain",
    )


def _shorter_and_shorter(envelope: Envelope, annex: Annex) -> Iterator[tuple[Envelope, bytes]]:
    """Yields what stays on the chain and the annex's bytes, with more and more in the annex."""

    def beside(rest: Envelope, annex: Annex) -> tuple[Envelope, bytes]:
        content = encode(annex)
        return replace(rest, annex=sha256(content)), content

    if not annex.unknown:
        yield replace(envelope, annex=b""), b""
    rest, annex = replace(envelope, labels={}), replace(annex, labels=envelope.labels)
    yield beside(rest, annex)
    if places := envelope.steering.places:
        steering = replace(rest.steering, places=(), places_in_annex=True)
        yield beside(replace(rest, steering=steering), replace(annex, places=places))


def _released_envelope(envelope: Envelope) -> bytes:
    """Returns the released bytes. Kinds other than Workload may have labels that stand for steering, which readers hide."""
    data = encode_envelope(EnvelopeV4.of(envelope))
    rewritten = {"labels", "node_selector", "runtime_class", "places", "annex"}
    rewritten |= {field for label, field in STEERING_LABELS.items() if label in envelope.labels}
    require_carried(envelope, _readable(data, Envelope), rewritten=rewritten)
    return data


def _readable(data: bytes, kind: type[M]) -> M:
    """Returns the message as nodes read it. Raises InvalidInput where they would not: the object would vanish for all."""
    try:
        return decode(data, kind)
    except WireInvalid as error:
        raise InvalidInput(f"no node could read this object: {error.message}", hint="correct that field") from error


def write_resources(resources: Resources, *, extensible: bool) -> bytes:
    """Returns the plaintext of a ``resources`` part. Raises LimitExceeded.

    The released form has no room for what was written: readers then show what is reserved.
    """
    if extensible:
        return encode(_filled(resources) if resources.written else resources)
    with for_older_nodes():
        data = encode(ResourcesV1.of(resources))
        rewritten = {"written", "surplus_bytes", "ports", "directories", "nfs", "shared"}
        found_in_template = {"features", "registries", "images"}  # by the node that gets the replica, which then gives it up
        require_carried(resources, decode(data, Resources), rewritten=rewritten | found_in_template)
    return data


def _filled(resources: Resources) -> Resources:
    """Returns ``resources`` with a filler, so that their length depends only on the containers' names and on the needs."""
    names = resources.containers.keys() | resources.written.keys()
    containers = dict.fromkeys(resources.containers, ContainerResources())
    blank = Resources(containers=containers, needs=resources.needs, aliases=resources.aliases)
    room = len(encode(blank)) + sum(len(name) + FIGURES_MAX_BYTES for name in names) + GPU_WISH_MAX_BYTES + _SPARE_BYTES
    return replace(resources, filler=bytes(max(0, room - len(encode(resources)))))


def require_carried(wanted: ExtensibleMessage, found: ExtensibleMessage, *, rewritten: set[str]) -> None:
    """Raises LimitExceeded for a field that a released form lost. The form has a way of its own for the ``rewritten`` ones."""
    for name in set(wanted.__struct_fields__) - rewritten:
        one, other = getattr(wanted, name), getattr(found, name)
        if isinstance(one, ExtensibleMessage):
            require_carried(one, other, rewritten=rewritten)
        elif one != other:
            raise LimitExceeded(f"the field {', '.join(one) if name == 'unknown' else name} cannot be written")


@contextmanager
def for_older_nodes() -> Iterator[None]:
    """Adds the reason and the next step to a limit of a released form."""
    try:
        yield
    except LimitExceeded as error:
        raise LimitExceeded(
            f"{error.message} while the cluster allows nodes before {_since()}",
            hint=f"ask for less (fewer or shorter labels, for example), or {least_version_hint()}",
        ) from error
