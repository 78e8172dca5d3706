"""Turns label and field selectors, as Kubernetes writes them, into functions of an object.

Grammar: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#label-selectors. Field selectors know
every dotted path of strings, numbers and truth values.
"""

import re
from collections.abc import Callable, Collection, Mapping
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput

SELECTOR_MAX_CHARS = 4096

Match = Callable[[Obj], bool]

_KEY = r"[A-Za-z0-9]([A-Za-z0-9._/-]*[A-Za-z0-9])?"
_SET = re.compile(rf"^(?P<key>{_KEY})\s+(?P<op>in|notin)\s*\((?P<values>[^()]*)\)$")
_EQUAL = re.compile(rf"^(?P<key>{_KEY})\s*(?P<op>==|=|!=)\s*(?P<value>[A-Za-z0-9._-]*)$")
_COMPARED = re.compile(rf"^(?P<key>{_KEY})\s*(?P<op>[<>])\s*(?P<value>[0-9]{{1,18}})$")
_MISTYPED_LIST = re.compile(r"\(.*([=!<>]|[^\s,(]\s+[^\s,)])")
_NUMBER = re.compile(r"[0-9]{1,18}")
_EXISTS = re.compile(rf"^(?P<not>!?)\s*(?P<key>{_KEY})$")
_FIELD = re.compile(r"^(?P<key>[A-Za-z0-9.\[\]_/-]+)(?P<op>!=|==|=)(?P<value>.*)$")
_FIELD_TERM = re.compile(r"(?:\\.?|[^,\\])+", re.DOTALL)
_ESCAPED = re.compile(r"\\([\\,=])")

_UNSET = {"spec.hostNetwork": "false", "spec.unschedulable": "false", "status.succeeded": "0", "status.replicas": "0"}
"""Objects leave these fields out while they have these values."""


def selects(label_selector: Obj, labels: Mapping[str, str]) -> bool:
    """True if ``labels`` are what a LabelSelector asks for; an empty one asks for nothing."""
    wanted = label_selector.get("matchLabels") or {}
    expressions = label_selector.get("matchExpressions") or ()
    return wanted.items() <= labels.items() and all(expression_holds(expression, labels) for expression in expressions)


def expression_holds(expression: Obj, labels: Mapping[str, str]) -> bool:
    """True if ``labels`` meet one item of ``matchExpressions``."""
    return satisfies(labels.get(expression["key"]), expression["operator"], expression.get("values") or ())


def satisfies(value: str | None, operator: str, values: Collection[str]) -> bool:
    """True if a label's value meets a requirement. A missing label is None, and passes NotIn.

    Raises KeyError for an unknown operator.
    """
    is_listed = value in values
    return {"In": is_listed, "NotIn": not is_listed, "Exists": value is not None, "DoesNotExist": value is None}[operator]


def by_labels(text: str) -> Callable[[Mapping[str, str]], bool]:
    """Returns a test of labels for a label selector. Raises InvalidInput, quoting the term that is not understood."""
    _check_length(text)
    tests = [_label_term(term.strip()) for term in _terms(text)]
    return lambda labels: all(test(labels) for test in tests)


def by_fields(text: str) -> Match:
    """Returns a test of objects for a field selector. Raises InvalidInput. A field that is missing equals the empty string."""
    _check_length(text)
    tests = [_field_term(term) for term in _FIELD_TERM.findall(text)]
    return lambda obj: all(test(obj) for test in tests)


def selector(*, namespace: str = "", name: str = "", labels: str = "", fields: str = "") -> Match:
    """Returns one test for everything that a list or watch can select by; empty parts match all."""
    tests: list[Match] = []
    if namespace:
        tests.append(lambda obj: obj["metadata"].get("namespace") == namespace)
    if name:
        tests.append(lambda obj: obj["metadata"].get("name") == name)
    if labels:
        test_labels = by_labels(labels)
        if mistyped := next(filter(_MISTYPED_LIST.search, _terms(labels)), None):  # a stored TaskPool may have one
            raise _no_label_term(mistyped)
        tests.append(lambda obj: test_labels(obj["metadata"].get("labels") or {}))
    if fields:
        tests.append(by_fields(fields))
    return lambda obj: all(test(obj) for test in tests)


def fields_of(selector: str) -> list[str]:
    """Returns the fields that a field selector names. Raises InvalidInput."""
    return [_field_parts(term)["key"] for term in _FIELD_TERM.findall(selector)]


def lasting(fields: str) -> str:
    """Returns the terms of a field selector that test the name or the namespace, which never change in an object."""
    return ",".join(term for term in _FIELD_TERM.findall(fields) if re.match(r"metadata\.(name|namespace)[!=]", term))


def _check_length(text: str) -> None:
    if len(text) > SELECTOR_MAX_CHARS:
        raise InvalidInput(f"a selector of {len(text)} characters, SELECTOR_MAX_CHARS is {SELECTOR_MAX_CHARS}")


def _terms(text: str) -> list[str]:
    """Splits at commas outside parentheses."""
    terms = []
    depth = 0
    start = 0
    for index, char in enumerate(text):
        depth += (char == "(") - (char == ")")
        if char == "," and depth == 0:
            terms.append(text[start:index])
            start = index + 1
    return [term for term in [*terms, text[start:]] if term.strip()]


def _label_term(term: str) -> Callable[[Mapping[str, str]], bool]:
    if match := _SET.match(term):
        key = match["key"]
        wanted = match["op"] == "in"
        values = {value.strip() for value in match["values"].split(",")}
        return lambda labels: (labels.get(key) in values) == wanted
    if match := _EQUAL.match(term):
        key = match["key"]
        value = match["value"]
        equal = match["op"] != "!="
        return lambda labels: (labels.get(key) == value) == equal
    if match := _COMPARED.match(term):
        key = match["key"]
        bound = int(match["value"])
        sign = 1 if match["op"] == ">" else -1
        return lambda labels: bool(_NUMBER.fullmatch(labels.get(key, ""))) and (int(labels[key]) - bound) * sign > 0
    if match := _EXISTS.match(term):
        key = match["key"]
        must_exist = not match["not"]
        return lambda labels: (key in labels) == must_exist
    raise _no_label_term(term)


def _no_label_term(term: str) -> InvalidInput:
    return InvalidInput(f"unable to parse the label selector {term!r}", hint="for example app=web,tier!=db,env in (a,b)")


def _field_parts(term: str) -> re.Match[str]:
    match = _FIELD.match(term)
    if not match:
        raise InvalidInput(f"unable to parse the field selector {term!r}", hint="for example metadata.name=web")
    return match


def _field_term(term: str) -> Match:
    match = _field_parts(term)
    path = match["key"].split(".")
    value = _ESCAPED.sub(r"\1", match["value"])
    equal = match["op"] != "!="
    is_unset = value in ("", _UNSET.get(match["key"]))
    return lambda obj: (is_unset if (present := dig(obj, path)) is None else _text(present) == value) == equal


def dig(obj: Any, path: list[str]) -> Any:
    """Returns what is at ``path`` in nested mappings, or None."""
    for part in path:
        if not isinstance(obj, Mapping):
            return None
        obj = obj.get(part)
    return obj


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
