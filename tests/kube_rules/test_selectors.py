"""Generated selectors choose the objects that the API server chooses."""

from collections.abc import Callable
from contextlib import suppress
from random import Random

import pytest

from tests.integration.kube_rules.local_kubectl import ROUNDS
from tests.kube_rules.real_api import CORE, DEPLOYMENTS, RealApi
from tests.seeds import SEED
from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.selectors import selector, selects

CASES = 100 * ROUNDS
KEYS = ("app", "tier", "example.org/x", "in", "notin", "A_b")
VALUES = ("web", "db", "", "1", "7", "10", "007", "in", "a.b-c")
REASONS = ("Pulled", "a,b", "a=b", "a!=b", "a\\b", "a b", "")


def some_labels(chance: Random) -> dict[str, str]:
    return {key: chance.choice(VALUES) for key in KEYS if chance.random() < 0.5}


def some_requirement(chance: Random) -> str:
    key, gap = chance.choice(KEYS), chance.choice(["", "", " ", "\t"])
    listed = f"{gap},{gap}".join(chance.sample(VALUES, chance.randrange(4)))
    return chance.choice(
        [
            f"{gap}{chance.choice(['', '!'])}{gap}{key}{gap}",
            f"{key}{gap}{chance.choice(['=', '==', '!='])}{gap}{chance.choice(VALUES)}",
            f"{key}{gap}{chance.choice('<>')}{gap}{chance.choice(['0', '7', '08', 'web'])}",
            f"{key} {chance.choice(['in', 'notin'])}{gap}({gap}{listed})",
        ]
    )


def mistyped(chance: Random, text: str) -> str:
    at = chance.randrange(len(text) + 1)
    return text[:at] + chance.choice(["", *" ,=!()"]) + text[at + chance.randrange(2) :]


def compare(api: RealApi, path: str, option: str, texts: list[str], is_tolerated: Callable[[str], bool]) -> None:
    """``is_tolerated`` is true of the refusals of what Veil reads all the same, as programs may rely on that."""
    objects, differences = api.ask("GET", path).body["items"], []
    for text in texts:
        answer, ours = api.ask("GET", path, **{f"{option}Selector": text}), None
        theirs = [obj["metadata"]["name"] for obj in answer.body["items"]] if answer.is_accepted else None
        with suppress(InvalidInput):
            ours = [obj["metadata"]["name"] for obj in filter(selector(**{f"{option}s": text}), objects)]
        if ours != theirs and (answer.is_accepted or not is_tolerated(answer.body["message"])):
            differences.append(f"{text!r}: {ours}, not {answer.body.get('message', theirs)}")
    assert not differences, "\n".join(differences)


def test_label_selectors(api: RealApi) -> None:
    chance = Random(SEED)
    for number in range(30):
        api.create(f"{CORE}/configmaps", {"metadata": {"name": f"n{number}", "labels": some_labels(chance)}})
    texts = [",".join(some_requirement(chance) for _ in range(chance.randint(1, 2))) for _ in range(CASES)]
    texts += [mistyped(chance, text) for text in texts]
    empty_term = ("expected: identifier after ','", "found ',', expected: !, identifier")
    two_last_commas = "found ')', expected: ',', or identifier"  # later releases of Kubernetes read `in (a,,)` as Veil does
    loose = (*empty_term, two_last_commas, "Invalid value")
    compare(api, f"{CORE}/configmaps", "label", texts, lambda why: any(words in why for words in loose))


def test_field_selectors_with_any_text(api: RealApi) -> None:
    chance = Random(SEED)
    for number, reason in enumerate(REASONS):
        event = {"metadata": {"name": f"n{number}"}, "involvedObject": {"namespace": "default"}, "reason": reason}
        api.create(f"{CORE}/events", event)

    def some_term() -> str:
        escaped = "".join(f"\\{sign}" if sign in "\\,=" else sign for sign in chance.choice(REASONS))
        field, value = chance.choice([("reason", escaped), ("metadata.name", f"n{chance.randrange(4)}"), ("type", "")])
        return f"{field}{chance.choice(['=', '==', '!='])}{mistyped(chance, value) if chance.random() < 0.2 else value}"

    texts = [",".join(some_term() for _ in range(chance.randint(1, 2))) for _ in range(CASES)]
    loose = ("unescaped character", "invalid escape sequence", "field label not supported")  # veil/api/fields.py checks the last
    compare(api, f"{CORE}/events", "field", texts, lambda why: any(words in why for words in loose))


@pytest.mark.parametrize(
    ("path", "field", "spec"),
    [("/api/v1/nodes", "unschedulable", {}), (f"{CORE}/pods", "hostNetwork", {"containers": [{"name": "a", "image": "a"}]})],
)
def test_field_selectors_for_a_flag_that_is_left_out(api: RealApi, path: str, field: str, spec: Obj) -> None:
    for is_set in (False, True):
        api.create(path, {"metadata": {"name": str(is_set).lower()}, "spec": spec | {field: is_set}})
    texts = [f"spec.{field}{sign}{value}" for sign in ("=", "!=") for value in ("true", "false")]
    compare(api, path, "field", texts, lambda _: False)


def test_selectors_in_objects(api: RealApi) -> None:
    """The API server accepts a Deployment if its selector finds its template."""
    chance, verdicts = Random(SEED), set()
    for _ in range(CASES):
        labels, operator = some_labels(chance), chance.choice(["In", "NotIn", "Exists", "DoesNotExist"])
        expression = {"key": chance.choice(KEYS), "operator": operator, "values": chance.sample(VALUES, 4 * ("In" in operator))}
        wanted = {key: value for key, value in (some_labels(chance) | labels).items() if chance.random() < 0.2}
        chosen = {"matchLabels": wanted, "matchExpressions": [expression]}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
        deployment = {"metadata": {"name": "a"}, "spec": {"selector": chosen, "template": template}}
        answer = api.ask("POST", DEPLOYMENTS, deployment, dryRun="All")
        assert selects(chosen, labels) == answer.is_accepted, answer.body
        verdicts.add(answer.is_accepted)
    assert verdicts == {True, False}
