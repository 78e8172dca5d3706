"""Writes envelopes and resources in a form that every node of the cluster can read.

There are two forms. The *extensible* one names its fields, and so can get new ones. The *released* one is the fixed form of
releases up to 0.3.0 (:mod:`veil.model.released`). A node writes it for as long as the cluster's least version allows nodes
that read no other.

Callers pass :func:`veil.model.wire.policy.reads_extensible` of the registry's policy as ``extensible``. Reading needs no such
choice, because :func:`veil.model.wire.codec.decode` accepts every form. Node infos and the policy are written by their own
modules, in the same way.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from msgspec.structs import replace

from veil.errors import InvalidInput, LimitExceeded, WireInvalid
from veil.model.released.envelope import STEERING_LABELS, EnvelopeV4
from veil.model.released.resources import ResourcesV1
from veil.model.wire.codec import ExtensibleMessage, M, decode, encode, sha256
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import ENVELOPE_MAX_BYTES, Annex, Envelope, Resources, encode_envelope

FIGURES_MAX_BYTES = 420
"""How large one container's figures are at most: four reserved ones, and eight quantities of 32 characters with their names.
"""

GPU_WISH_MAX_BYTES = 240
"""How many bytes a GpuWish takes at most: three texts of 64 characters with their names."""

_SPARE_BYTES = 320
"""Leaves room for the names of fields and for ``data_bytes``.

It has 256 bytes more, because CBOR writes the length of a shorter filler in fewer bytes.
"""


def least_version_hint() -> str:
    """Returns the next step for a user whose cluster still writes the released forms."""
    from veil.model.wire import compatibility

    return compatibility.least_version_hint(_first_extensible_version())


def _first_extensible_version() -> str:
    from veil.model.wire import compatibility  # `veil apply` loads it only for a refusal

    return compatibility.EXTENSIBLE_FORMS.version


class WrittenEnvelope(NamedTuple):
    """Holds the bytes for the registry, and those of the annex that they name by digest; empty if there is no annex."""

    data: bytes
    annex: bytes = b""


def write_envelope(envelope: Envelope, annex: Annex, *, extensible: bool) -> WrittenEnvelope:
    """Encodes ``envelope``, which still contains its labels and places. Raises InvalidInput, LimitExceeded.

    What the registry has no room for moves into ``annex``: the labels first, and the places last, because placement then has to
    wait for the annex.
    """
    if not extensible:
        with for_older_nodes():
            return WrittenEnvelope(_released_envelope(envelope))
    for on_chain, annex_bytes in _annex_splits(envelope, replace(annex, labels={}, places=())):
        if len(data := encode(on_chain)) <= ENVELOPE_MAX_BYTES:
            _read_back(data, Envelope)
            if annex_bytes:
                _read_back(annex_bytes, Annex)
            return WrittenEnvelope(data, annex_bytes)
    # The released form has no names of fields, and so is a little shorter. An envelope that fitted in it must still fit.
    with suppress(LimitExceeded):
        return WrittenEnvelope(_released_envelope(envelope))
    raise LimitExceeded(
        f"the public envelope takes {len(data)} bytes without its labels, ENVELOPE_MAX_BYTES is {ENVELOPE_MAX_BYTES}",
        hint="shorten nodeSelector, nodeAffinity, apart, organisations or tolerations: these must be on the chain",
    )


def _annex_splits(envelope: Envelope, annex: Annex) -> Iterator[tuple[Envelope, bytes]]:
    """Yields the ways to split an envelope into its part on the chain and the annex's bytes, with more in the annex each time."""

    def with_annex(on_chain: Envelope, annex: Annex) -> tuple[Envelope, bytes]:
        content = encode(annex)
        return replace(on_chain, annex=sha256(content)), content

    if not annex.unknown:
        yield replace(envelope, annex=b""), b""
    on_chain = replace(envelope, labels={})
    annex = replace(annex, labels=envelope.labels)
    yield with_annex(on_chain, annex)
    if places := envelope.steering.places:
        steering = replace(on_chain.steering, places=(), places_in_annex=True)
        yield with_annex(replace(on_chain, steering=steering), replace(annex, places=places))


def _released_envelope(envelope: Envelope) -> bytes:
    """Returns the released bytes. Kinds other than Workload may have labels that stand for steering, which readers hide."""
    data = encode_envelope(EnvelopeV4.of(envelope))
    rewritten = {"labels", "node_selector", "runtime_class", "places", "annex"}
    rewritten |= {field for label, field in STEERING_LABELS.items() if label in envelope.labels}
    require_carried(envelope, _read_back(data, Envelope), rewritten=rewritten)
    return data


def _read_back(data: bytes, kind: type[M]) -> M:
    """Decodes ``data`` as other nodes will. Raises InvalidInput if that fails, because the object would vanish for all nodes."""
    try:
        return decode(data, kind)
    except WireInvalid as error:
        raise InvalidInput(f"no node could read this object: {error.message}", hint="correct that field") from error


def write_resources(resources: Resources, *, extensible: bool) -> bytes:
    """Returns the plaintext of a ``resources`` part. Raises LimitExceeded.

    The released form has no room for the figures as the user wrote them, so its readers show the reserved figures.
    """
    if extensible:
        return encode(_pad(resources) if resources.written else resources)
    with for_older_nodes():
        data = encode(ResourcesV1.of(resources))
        rewritten = {"written", "surplus_bytes", "ports", "directories", "nfs", "shared"}
        # The node that gets the replica finds these needs in the template, and gives the replica up if it cannot meet them.
        found_in_template = {"features", "registries", "images"}
        require_carried(resources, decode(data, Resources), rewritten=rewritten | found_in_template)
    return data


def _pad(resources: Resources) -> Resources:
    """Returns ``resources`` with a filler, so that their length depends only on the containers' names and on the needs."""
    names = resources.containers.keys() | resources.written.keys()
    containers = dict.fromkeys(resources.containers, ContainerResources())
    blank = Resources(containers=containers, needs=resources.needs, aliases=resources.aliases)
    room = len(encode(blank)) + sum(len(name) + FIGURES_MAX_BYTES for name in names) + GPU_WISH_MAX_BYTES + _SPARE_BYTES
    return replace(resources, filler=bytes(max(0, room - len(encode(resources)))))


def require_carried(original: ExtensibleMessage, decoded: ExtensibleMessage, *, rewritten: set[str]) -> None:
    """Raises LimitExceeded if a field of ``original`` was lost on its way through a released form into ``decoded``.

    The ``rewritten`` fields are not compared, because the form has its own way to treat them.
    """
    for name in set(original.__struct_fields__) - rewritten:
        value = getattr(original, name)
        decoded_value = getattr(decoded, name)
        if isinstance(value, ExtensibleMessage):
            require_carried(value, decoded_value, rewritten=rewritten)
        elif value != decoded_value:
            raise LimitExceeded(f"the field {', '.join(value) if name == 'unknown' else name} cannot be written")


@contextmanager
def for_older_nodes() -> Iterator[None]:
    """Adds the reason and the next step to a limit of a released form."""
    try:
        yield
    except LimitExceeded as error:
        raise LimitExceeded(
            f"{error.message} while the cluster allows nodes before {_first_extensible_version()}",
            hint=f"ask for less (fewer or shorter labels, for example), or {least_version_hint()}",
        ) from error
