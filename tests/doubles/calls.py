"""Notes the calls of a function, so that a test can wait until one has begun."""

import pytest


def calls(monkeypatch: pytest.MonkeyPatch, owner: object, name: str) -> list[tuple[object, ...]]:
    """Returns a list that gets the arguments of each call of ``owner.name``, when the call begins."""
    begun: list[tuple[object, ...]] = []
    function = getattr(owner, name)

    def noted(*arguments: object, **keywords: object) -> object:
        begun.append(arguments)
        return function(*arguments, **keywords)

    monkeypatch.setattr(owner, name, noted)
    return begun
