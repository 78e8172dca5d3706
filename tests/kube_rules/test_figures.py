"""Generated quantities and durations mean what they mean to the API server."""

import re
from collections.abc import Callable
from random import Random

import pytest

from tests.integration.kube_rules.local_kubectl import ROUNDS
from tests.kube_rules.real_api import CORE, Answer, RealApi
from tests.seeds import SEED
from tests.waiting import blocking_until
from veil.errors import InvalidInput
from veil.model.kube_rules.duration import parse_duration, parse_go_duration
from veil.model.kube_rules.quantity import amount, parse_bytes, parse_cpu
from veil.model.manifest.values.whole_figures import with_whole_figures

CASES = 100 * ROUNDS
SUFFIXES = (
    "",
    "",
    "n",
    "u",
    "m",
    "m",
    "k",
    "M",
    "G",
    "T",
    "Ki",
    "Mi",
    "Gi",
    "Ti",
    "e3",
    "E2",
    "e-2",
    "e+0",
    "K",
    "mi",
    "MB",
    "e",
)
UNITS = ("h", "m", "s", "s", "ms", "us", "ns", "\N{MICRO SIGN}s", "\N{GREEK SMALL LETTER MU}s", "d", "", "S")
DURATIONS = "/apis/example.org/v1/durations"


def some_number(chance: Random) -> str:
    whole, fraction = (str(chance.randrange(10 ** chance.randint(1, 3))).zfill(chance.randint(1, 4)) for _ in range(2))
    return chance.choice([whole, whole, whole, f"{whole}.{fraction}", f"{whole}.{fraction}", f".{fraction}", f"{whole}.", "0"])


def some_sign(chance: Random) -> str:
    return chance.choices(["", "+", "-"], [18, 1, 1])[0]


def ask_for(api: RealApi, resource: str, *ranges: tuple[str, str]) -> Answer:
    """The API server accepts the Pod if each of ``ranges`` begins at or below its end."""
    containers = [
        {"name": f"n{number}", "image": "a", "resources": {"requests": {resource: low}, "limits": {resource: high}}}
        for number, (low, high) in enumerate(ranges)
    ]
    return api.ask("POST", f"{CORE}/pods", {"metadata": {"name": "a"}, "spec": {"containers": containers}}, dryRun="All")


def is_slip(resource: str, text: str) -> bool:
    """True for what Veil refuses on purpose: minus nothing, and 100m of memory, which is meant as 100Mi."""
    return text.startswith("-") or (resource == "memory" and amount(text) < 1024 and amount(text).denominator > 1)


@pytest.mark.parametrize(("resource", "parse", "thousandths"), [("cpu", parse_cpu, 1), ("memory", parse_bytes, 1000)])
def test_quantities(api: RealApi, resource: str, parse: Callable[[str], int], thousandths: int) -> None:
    chance, differences = Random(SEED), []
    for text in (some_sign(chance) + some_number(chance) + chance.choice(SUFFIXES) for _ in range(CASES)):
        try:
            figure = parse(with_whole_figures({"limits": {resource: text}})["limits"][resource]) * thousandths
        except InvalidInput as error:
            if ask_for(api, resource, (text, text)).is_accepted and not is_slip(resource, text):
                differences.append(f"{text}: {error.message}")
            continue
        answer = ask_for(api, resource, (text, f"{figure}m"), (f"{max(0, figure - thousandths + 1)}m", text))
        if not answer.is_accepted:
            differences.append(f"{text} is not {figure}m: {answer.body['message']}")
        elif not 0 <= amount(answer.body["spec"]["containers"][0]["resources"]["requests"][resource]) - amount(text) < 0.001:
            differences.append(f"{text} is read otherwise in the API server's spelling")
    assert not differences, "\n".join(differences)


def serve_durations(api: RealApi) -> None:
    """Adds a kind that is always refused, with the seconds that Go reads in its ``text``."""
    rule = {"rule": "duration(self.text) != duration(self.text)", "messageExpression": "string(duration(self.text))"}
    schema = {"type": "object", "properties": {"text": {"type": "string", "maxLength": 64}}, "x-kubernetes-validations": [rule]}
    spec = {"group": "example.org", "scope": "Cluster", "names": {"plural": "durations", "kind": "Duration"}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]
    definition = {"metadata": {"name": "durations.example.org"}, "spec": spec | {"versions": versions}}
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    blocking_until(lambda: api.ask("GET", DURATIONS).is_accepted)


def seconds_or_none(parse: Callable[[str], float], text: str) -> float | None:
    try:
        return parse(text)
    except InvalidInput:
        return None


def test_durations(api: RealApi) -> None:
    serve_durations(api)
    chance, differences = Random(SEED), []
    for _ in range(CASES):
        text = some_sign(chance) + "".join(some_number(chance) + chance.choice(UNITS) for _ in range(chance.randint(1, 2)))
        obj = {"apiVersion": "example.org/v1", "kind": "Duration", "metadata": {"name": "a"}, "text": text}
        (cause,) = api.ask("POST", DURATIONS, obj).body["details"]["causes"]
        read = re.search(r": (-?[\d.]+)s$", cause["message"])
        is_negative = re.match(r"-.*[1-9]", text)  # Veil refuses it also where Go rounds it to zero
        theirs = pytest.approx(float(read[1]), abs=2e-9, rel=1e-12) if read and not is_negative else None
        # Manifests have the spellings that Flux allows, which are fewer.
        if seconds_or_none(parse_go_duration, text) != theirs or seconds_or_none(parse_duration, text) not in (None, theirs):
            differences.append(f"{text}: {cause['message']}")
    assert not differences, "\n".join(differences)
