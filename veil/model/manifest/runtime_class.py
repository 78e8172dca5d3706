"""Reads the runtime class that a template asks for, and the label by which nodes that offer it are selected."""

from collections.abc import Mapping
from typing import Any

from veil.model.wire.offers import runtime_labels


def class_of(template: Mapping[str, Any]) -> str:
    """Returns the template's runtime class, under Veil's field name or Kubernetes'; empty for none."""
    return str(template.get("runtimeClass") or template.get("runtimeClassName") or "")


def selecting(template: Mapping[str, Any]) -> dict[str, str]:
    """Returns the label that a node needs for the template's class; none where it asks for no class."""
    return runtime_labels(class_of(template))
