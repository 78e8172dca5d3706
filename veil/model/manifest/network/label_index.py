"""Indexes items by their labels, so that a selector need not scan them all. Pure."""

from collections.abc import Iterable, Mapping

PodLabel = tuple[str, str]


class LabelIndex:
    """Finds the names that have a label."""

    def __init__(self) -> None:
        self._labels: dict[str, tuple[PodLabel, ...]] = {}
        self._names: dict[PodLabel, set[str]] = {}

    def of(self, label: PodLabel) -> set[str]:
        return self._names.get(label, set())

    def put(self, name: str, labels: Iterable[PodLabel]) -> tuple[PodLabel, ...]:
        """Replaces a name's labels, and returns those that it had."""
        for label in (before := self._labels.pop(name, ())):
            self._names[label].remove(name)
            if not self._names[label]:
                del self._names[label]
        if distinct := tuple(set(labels)):
            self._labels[name] = distinct
        for label in distinct:
            self._names.setdefault(label, set()).add(name)
        return before


def text_labels(labels: Mapping[str, object]) -> list[PodLabel]:
    """Returns the labels whose values are texts. A writer can put any value into a template."""
    return [(key, value) for key, value in labels.items() if isinstance(value, str)]
