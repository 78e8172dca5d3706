"""Knows the secret values that went into a build, and takes them out of messages. Pure.

Programs and validators quote their input, also cut short or in base64. So a word is masked if it shares a short run of
characters with a secret. That guards against accidents: the author of a commit can read any Secret through a pod anyway.
"""

import base64
import json
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from copy import deepcopy
from urllib.parse import quote_plus

import yaml

from veil.base.types import Obj
from veil.errors import FieldError
from veil.model.kube_rules.field_paths import fields_of, set_field, value_at
from veil.model.manifest.validation.explain import MASK

RUN_CHARS = 6
"""Go's YAML parser quotes the first seven characters of a value."""

SECRET_MIN_CHARS = 3
"""A shorter value is not masked, because it would match in every message."""

_TEXT_LOADER = getattr(yaml, "CBaseLoader", yaml.BaseLoader)


def texts_in(value: object) -> Iterator[str]:
    """Yields the texts among the values of JSON."""
    if isinstance(value, dict | list):
        for below in value.values() if isinstance(value, dict) else value:
            yield from texts_in(below)
    elif isinstance(value, str):
        yield value


def scalars_of(text: str) -> set[str]:
    """Returns the values of YAML or JSON as they are written; of another text, that text."""
    try:
        return set(texts_in(list(yaml.load_all(text, _TEXT_LOADER))))
    except yaml.YAMLError:
        return {text}


def forms_of(secret: str) -> set[str]:
    """Returns the forms in which a value may show up. In a file of values, the keys are not secret."""
    texts = {secret}
    with suppress(ValueError):
        texts.add(base64.b64decode("".join(secret.split()), validate=True).decode())
    forms = {form for text in texts for form in scalars_of(text) | (set() if "\n" in text.strip() else {text})}
    lines = {line.strip() for text in forms | texts for line in text.splitlines() if len(line.strip()) >= RUN_CHARS}
    values = "\0".join(forms)
    spellings = {line for line in lines if line in values}  # YAML folds the lines of a key, and a substitution joins them
    spellings |= {spelling for form in forms for spelling in (quote_plus(form), json.dumps(form)[1:-1])}
    spellings |= {base64.b64encode(text.encode()).decode() for text in forms | texts}
    return {form for form in forms | spellings if len(form) >= SECRET_MIN_CHARS}


def without_secrets(message: str, secrets: Collection[str]) -> str:
    """Returns the message with a mask for each word that holds a secret, or a part of one."""
    if not secrets:
        return message
    joined = "\0".join(secrets)
    hidden = set[int]()
    for start in range(len(message) - RUN_CHARS + 1):
        if message[start : start + RUN_CHARS] in joined:
            hidden.update(range(start, start + RUN_CHARS))
    for secret in secrets:
        for match in re.finditer(rf"(?<!\w){re.escape(secret)}(?!\w)", message) if len(secret) < RUN_CHARS else ():
            hidden.update(range(*match.span()))
    return re.sub(r"\S+", lambda word: word[0] if hidden.isdisjoint(range(*word.span())) else MASK, message)


def remark_without(remark: FieldError, secrets: Collection[str]) -> FieldError:
    """Returns an error or warning without secrets. The name of its file is not masked."""
    return remark._replace(path=without_secrets(remark.path, secrets), message=without_secrets(remark.message, secrets))


def concealed_change(before: Obj | None, after: Obj | None, secrets: Collection[str]) -> tuple[Obj | None, Obj | None]:
    """Returns both sides of a preview with masks for the data of a Secret, and for each field that has a secret on either."""
    sides = {"before": deepcopy(before), "after": deepcopy(after)}
    old = fields_of(before or {})
    new = fields_of(after or {})
    for path in old | new:
        is_data = (before or after or {})["kind"] == "Secret" and path[:2] == ("spec", "data") and len(path) > 2
        text = "\0".join(texts_in([old.get(path), new.get(path)]))
        if is_data or (path[-1] not in ("name", "mountPath") and any(secret in text for secret in secrets)):
            for side, obj in sides.items():
                if value_at(obj, path) is not None:
                    set_field(obj, path, MASK if old.get(path) == new.get(path) else f"{MASK} ({side})")
    return sides["before"], sides["after"]
