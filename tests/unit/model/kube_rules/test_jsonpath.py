"""Templates as the pages of kubectl have them."""

from typing import Any

import pytest

from veil.errors import InvalidInput
from veil.model.kube_rules.jsonpath import rendered, values

LIST: dict[str, Any] = {
    "kind": "List",
    "items": [
        {"metadata": {"name": "a", "labels": {"app.example/x": "1"}}, "status": {"capacity": 4, "ready": True}},
        {"metadata": {"name": "b"}, "status": {"capacity": 8, "ready": False}},
    ],
    "users": [{"name": "me", "user": {}}, {"name": "you", "user": {"password": "secret"}}],
}


@pytest.mark.parametrize(
    ("template", "text"),
    [
        ("{.kind}", "List"),
        (".kind", "List"),
        ("kind", "List"),
        ("{.items[0].metadata.name}", "a"),
        ("{.items[-1].metadata.name}", "b"),
        ("{.items[*].metadata.name}", "a b"),
        ("{.items[0:1].metadata.name}", "a"),
        ("{.items[*]['metadata']['name']}", "a b"),
        ("{..name}", "a b me you"),
        ("{.users[?(@.name=='you')].user.password}", "secret"),
        ("{.items[?(@.status.capacity>4)].metadata.name}", "b"),
        ("{.items[?(@.status.ready==true)].metadata.name}", "a"),
        ("{.items[?(@.metadata.labels)].metadata.name}", "a"),
        (r"{.items[0].metadata.labels.app\.example/x}", "1"),
        ('{range .items[*]}{.metadata.name}{"\\t"}{.status.capacity}{"\\n"}{end}', "a\t4\nb\t8\n"),
        ("{.items[0].status}", '{"capacity":4,"ready":true}'),
        ("name={.items[0].metadata.name}!", "name=a!"),
        ("{.nothing.here}", ""),
        ("{$.kind}", "List"),
    ],
)
def test_templates(template: str, text: str) -> None:
    assert rendered(template, LIST) == text


@pytest.mark.parametrize("template", ["{.a", "{range .items[*]}x", "{end}", "{.a[}", "{.a b}"])
def test_what_is_no_template_is_refused(template: str) -> None:
    with pytest.raises(InvalidInput):
        rendered(template, LIST)


def test_values_keep_their_types() -> None:
    assert values(".items[*].status.ready", LIST) == [True, False]
