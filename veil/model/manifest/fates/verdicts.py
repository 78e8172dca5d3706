"""Judges what manifests ask of Helm, Argo CD, Flux and SOPS. Pure.

Each document gets its verdicts while its lines are known. They count only when the object is to be applied: `veil delete -f`
still finds a refused hook, and no prune removes an object that is left out.
"""

import re
from collections.abc import Iterator, Sequence
from difflib import get_close_matches
from typing import NamedTuple, Protocol

from veil.base.types import Obj
from veil.errors import FieldError
from veil.model.manifest.fates.marks import FATES, HOOK_WEIGHT, PARTS, SYNC_WAVE, Effect, fate_of, is_mark, rows_of, values_in
from veil.model.manifest.fates.sops import ciphertexts
from veil.model.manifest.values.located import Located

VALUE_SHOWN_MAX_CHARS = 60

UNOPENED = (
    "is encrypted with SOPS, and was not decrypted: give the GitSource the key as spec.credentials.ageKey and keep the values "
    "in a Secret, or run `sops -d FILE | veil apply -f -`"
)


class Verdict(NamedTuple):
    """Holds a warning or refusal with its file and line."""

    effect: Effect
    remark: FieldError


class Judged(Protocol):
    """Holds a valid object in our form, and its verdicts."""

    @property
    def obj(self) -> Obj: ...

    @property
    def written_as(self) -> str: ...

    @property
    def verdicts(self) -> Sequence[Verdict]: ...


class Ruling(NamedTuple):
    """Says what becomes of one object."""

    refusals: list[FieldError]
    warnings: list[FieldError]
    is_left_out: bool


def verdicts_on(located: Located, *, has_pods: bool, in_sync: bool = False) -> tuple[Verdict, ...]:
    """Returns the verdicts on a document, which may be invalid. An object that is left out gets no other verdict."""
    if not isinstance(located.value, dict):
        return ()
    verdicts = _on_ciphertext(located)
    metadata = located.value.get("metadata")
    for part in PARTS:
        if isinstance(metadata, dict) and isinstance(metadata.get(part), dict):
            for name in filter(is_mark, metadata[part]):
                for effect, message in _on_mark(name, values_in(metadata[part][name]), has_pods, in_sync):
                    verdicts.append(Verdict(effect, located.error(("metadata", part, name), message)))
    return tuple([verdict for verdict in verdicts if verdict.effect is Effect.LEFT_OUT] or verdicts)


def _on_ciphertext(located: Located) -> list[Verdict]:
    """Returns one verdict at most. A program may decrypt a file of a ConfigMap itself."""
    texts = list(ciphertexts(located.value))
    for text in texts:
        if text.is_whole or located.value.get("kind") == "Secret":
            return [Verdict(Effect.REFUSED, located.error(text.path, UNOPENED))]
    return [
        Verdict(Effect.WARNED, located.error(text.path, "is encrypted with SOPS: the program gets ciphertext"))
        for text in texts[:1]
    ]


def _on_mark(name: str, values: list[str], has_pods: bool, in_sync: bool) -> Iterator[tuple[Effect, str]]:
    rows = rows_of(name)
    if not rows:
        close_names = get_close_matches(name, [known for row in FATES for known in row.names], n=1, cutoff=0.9)
        yield (
            Effect.REFUSED,
            ", or write ".join(["Veil does not know this mark of Helm, Argo CD or Flux: remove it", *close_names]),
        )
        return
    if in_sync and name in (SYNC_WAVE, HOOK_WEIGHT) and not re.fullmatch(r"([-+]?[0-9]{1,18})?", ",".join(values)):
        yield Effect.REFUSED, 'must be a whole number, such as "-1"'
    known_values = ", ".join(dict.fromkeys(known for row in rows for known in row.values))
    unknown = Effect.REFUSED, f"unknown value: write one of {known_values}"
    values_by_fate: dict[tuple[Effect, str], list[str]] = {}
    for value in values:
        fate = fate_of(name, value, has_pods=has_pods, in_sync=in_sync)
        values_by_fate.setdefault((fate.effect, fate.why) if fate else unknown, []).append(value)
    has_other_events = any(effect is not Effect.LEFT_OUT for effect, _ in values_by_fate)
    for (effect, why), same_fate in values_by_fate.items():
        value_list = ",".join(same_fate)[:VALUE_SHOWN_MAX_CHARS]
        if effect is Effect.LEFT_OUT and not has_other_events:
            yield effect, f"{value_list}: the object is left out: {why}"
        elif effect in (Effect.WARNED, Effect.WAVE, Effect.REFUSED):
            yield effect, f"{value_list}: {why}"


def rulings(objects: Sequence[Judged]) -> list[Ruling]:
    """Returns a ruling for each of the objects that are applied together."""
    workloads = [judged for judged in objects if judged.obj["kind"] == "Workload" and not _is_left_out(judged)]
    job = next((judged for judged in workloads if judged.written_as == "Pod" or "parallelism" in judged.obj["spec"]), None)
    has_waves = len({_wave(judged.obj) for judged in workloads}) > 1
    all_rulings = []
    for judged in objects:
        ruling = Ruling([], [], _is_left_out(judged))
        for effect, remark in judged.verdicts:
            if effect is Effect.WAVE and job and has_waves and judged.obj["kind"] == "Workload":
                message = (
                    f"{remark.message}, so {job.obj['metadata']['name']} would run beside the workloads of other waves: "
                    "move its work into an init container, or apply each wave in a step of its own"
                )
                ruling.refusals.append(remark._replace(message=message))
            elif effect is Effect.REFUSED:
                ruling.refusals.append(remark)
            else:
                ruling.warnings.append(remark)
        all_rulings.append(ruling)
    return all_rulings


def _is_left_out(judged: Judged) -> bool:
    return any(verdict.effect is Effect.LEFT_OUT for verdict in judged.verdicts)


def _wave(obj: Obj) -> str:
    return str((obj["metadata"].get("annotations") or {}).get(SYNC_WAVE) or "0").strip()
