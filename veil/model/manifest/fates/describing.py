"""Puts the fates of fields into sentences, for `veil explain`. Pure."""

import json
from collections.abc import Sequence

from veil.base.types import Obj
from veil.model.manifest.fates.fields import FATES, Fate, Treatment, always
from veil.model.manifest.fates.messages import fields_of, short, table


def unhonoured_below(kind: str, path: Sequence[str], known: Obj) -> dict[str, str]:
    """Returns a sentence for each field that Kubernetes has directly below ``path``, and that Veil does not honour.

    ``known`` has the schemas of the fields that Veil has there. A field gets no sentence if its description says enough.
    """
    if "metadata" in path[:1]:  # the table has the fates of a template's metadata
        return {}
    message = next((message for name, message in table().kinds.items() if name.endswith(f" {kind}")), "")
    for step in path:
        message = field.type if (field := fields_of(message).get(step)) else ""
    sentences = {}
    for name in fields_of(message):
        fate = FATES.get(f"{short(message)}.{name}")
        description = known.get(name, {}).get("description", "")
        if not fate or description.startswith("Has no effect") or (fate.treatment is Treatment.PARTLY and name in known):
            continue
        sentences[name] = f"{_verdict(fate)}{' without once' if description.startswith('With once') else ''}: {fate.why}."
    return sentences


def _verdict(fate: Fate) -> str:
    is_ignored = fate.treatment is Treatment.IGNORED
    if fate.usual is always:
        return "Has no effect"
    if callable(fate.usual):
        return "Some values have no effect" if is_ignored else "Some values are refused"
    if is_ignored:
        return "Has no effect"
    return f"Refused unless it is {' or '.join(map(json.dumps, fate.usual))}" if fate.usual else "Refused"
