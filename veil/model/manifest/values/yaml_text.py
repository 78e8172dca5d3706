"""Writes YAML that Veil and kubectl read back as the same value. PyYAML alone leaves texts such as ``1e3`` and ``y`` bare."""

from typing import Any

import yaml

from veil.base.secret_data import SecretData
from veil.model.manifest.values.scalars import plain


class _Dumper(yaml.SafeDumper):
    """Writes no aliases, and texts of several lines line by line."""

    def ignore_aliases(self, data: object) -> bool:
        return True


def _text(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    style = "|" if "\n" in text else None if type(plain(text)) is str else "'"
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=style)


_Dumper.add_representer(str, _text)
_Dumper.add_representer(SecretData, yaml.SafeDumper.represent_dict)


def as_yaml(value: Any, *, sort_keys: bool = False, width: int = 80) -> str:
    """Returns one document, with a line break at its end. Long texts are folded at ``width`` characters."""
    written: str = yaml.dump(value, Dumper=_Dumper, sort_keys=sort_keys, allow_unicode=True, width=width)
    return written
