"""Reads a key plan, the file that gives a ceremony its mode, threshold, circuits and sizes."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal, cast

import msgspec

from veil.errors import ConfigInvalid, ManifestInvalid, VeilError
from veil.model.kube_rules.quantity import parse_bytes, parse_count, parse_cpu
from veil.model.manifest.parse import load
from veil.model.manifest.validation.validate import default, validate
from veil.model.wire.compatibility import CENTRED_EPOCHS, Release
from veil.secrecy.fhe.circuits.spec import CircuitSpec, Parameters, Profile, epoch_circuits
from veil.secrecy.fhe.encoding import Encoding, Name, default_encoding, parse_encoding, sized
from veil.secrecy.fhe.keys.ceremony_plan import make_plan

Mode = Literal["threshold", "designated"]

DEFAULT_PARAMETERS: Parameters = "flooded"
"""``plain`` hides too little of a decryption for production."""
DEFAULT_CANDIDATES = (4, 8, 16)

UNCHECKED_MEMBERS = 2
"""Only a committee of this size may need all its members: a third seat would give one of two organisations the key."""

ENCODING = msgspec.structs.replace(default_encoding(), telemetry="pads", demands="pads")
"""Veil's own sizes. Candidates and demanders send differences under proven pads, unlike in earlier epochs."""

_RESOURCES: dict[str, Name] = {"cpu": "cpu_milli", "memory": "memory_bytes", "disk": "disk_bytes", "gpu": "gpu_count"}
_PARSERS: dict[str, Any] = {"cpu": parse_cpu, "memory": parse_bytes, "disk": parse_bytes, "gpu": parse_count}


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyPlan:
    """Describes a ceremony to be held. If ``members`` is None, it has as many as the committee file names."""

    threshold: int
    members: int | None = None
    mode: Mode = "threshold"
    parameters: Parameters = DEFAULT_PARAMETERS
    profiles: tuple[Profile, ...] = ("default",)
    candidates: tuple[int, ...] = DEFAULT_CANDIDATES
    sizes: Encoding = ENCODING
    seals_marks: bool = True
    """False makes an epoch that nodes before 0.5.0 can use: its decisions show the committee the order of the candidates."""

    @property
    def encoding(self) -> Encoding:
        """The plan's sizes. Inputs are re-randomised where marks are sealed: older nodes cannot read such an encoding."""
        return msgspec.structs.replace(self.sizes, inputs="rerandomised") if self.seals_marks else self.sizes

    @property
    def circuits(self) -> tuple[CircuitSpec, ...]:
        """Every shape of every profile, in every size and for each smaller number of few candidates.

        Raises ConfigInvalid for a size that a profile does not have.
        """
        return epoch_circuits(self.profiles, self.candidates, sealed=self.seals_marks)

    def for_cluster(self, least_version: Release) -> KeyPlan:
        """Returns the same plan in the latest revision that a cluster with this least version reads."""
        return replace(self, sizes=revised(self.sizes, least_version)) if self.seals_marks else self

    def for_committee(self, members: int) -> KeyPlan:
        """Returns the plan for exactly ``members``.

        Raises ConfigInvalid for a number that is not the plan's, or is impossible.
        """
        if self.members not in (None, members):
            raise ConfigInvalid(
                f"the plan is for {self.members} members, the committee file names {members}",
                hint="name that many, or change spec.members and spec.threshold of the plan",
            )
        if self.mode == "designated" and (members, self.threshold) != (1, 1):
            raise ConfigInvalid(
                f"in designated mode one node holds the whole key; the plan has {members} members, threshold {self.threshold}",
                hint="name one member and threshold 1, or use the mode threshold",
            )
        make_plan(1, members, self.threshold, self.circuits, self.parameters)
        if self.mode == "threshold" and self.threshold == members != UNCHECKED_MEMBERS:
            raise ConfigInvalid(
                f"with a threshold of {self.threshold} in a committee of {members} there is no spare member: no decryption "
                "could ever be checked, and one absent member stops placement",
                hint="name one more member, or lower the threshold as long as it is more than half",
            )
        return replace(self, members=members)


def revised(sizes: Encoding, least_version: Release) -> Encoding:
    """Returns ``sizes`` in the latest revision that a cluster with this least version reads."""
    return msgspec.structs.replace(sizes, revision=2 if CENTRED_EPOCHS.is_in(least_version) else 1)


def read_plan(path: Path) -> KeyPlan:
    """Returns the plan in a file. Raises ManifestInvalid with lines, ConfigInvalid."""
    try:
        documents = load(path.read_bytes(), str(path))
    except OSError as error:
        raise ConfigInvalid(f"{path} cannot be read: {error.strerror}") from error
    if len(documents) != 1:
        raise ConfigInvalid(f"{path} has {len(documents)} documents, one KeyPlan is expected")
    located = documents[0]
    spec = default(validate(located, kinds=("KeyPlan",)))["spec"]
    try:
        sizes = _encoding(spec)
    except VeilError as error:
        raise ManifestInvalid([located.error(("spec", "sizes"), error.message)], hint="`veil explain keyplan`") from error
    return KeyPlan(
        threshold=spec["threshold"],
        members=spec["members"],
        mode=spec["mode"],
        parameters=cast(Parameters, spec.get("parameters", DEFAULT_PARAMETERS)),
        profiles=tuple(spec["profiles"]),
        candidates=tuple(spec["candidates"]),
        sizes=sizes,
        seals_marks=spec["sealsMarks"],
    )


def _encoding(spec: dict[str, Any]) -> Encoding:
    """Returns Veil's own sizes, overridden by those of the plan. Raises CiphertextInvalid when they do not ascend."""
    reference: dict[Name, int] = {
        _RESOURCES[name]: _PARSERS[name](value) for name, value in spec.get("referenceNode", {}).items()
    }
    maxima = {resource.name: resource.maximum for resource in ENCODING.resources}
    maxima |= {_RESOURCES[name]: _PARSERS[name](sizes["maximum"]) for name, sizes in spec.get("sizes", {}).items()}
    return parse_encoding(ENCODING.resized(sized(maxima), reference or None).to_json())
