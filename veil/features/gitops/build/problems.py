"""Collects all that is wrong in a commit, to report it at once."""

from collections.abc import Iterator
from contextlib import contextmanager

from veil.errors import FieldError, InvalidInput, LimitExceeded, ManifestInvalid, NotFound
from veil.model.manifest.values.located import Located, Path


class Problems:
    """Collects the problems of a build, which goes on after each; only an exceeded limit ends it."""

    def __init__(self) -> None:
        self._errors: list[FieldError] = []
        self._hints: dict[str, None] = {}

    def __bool__(self) -> bool:
        return bool(self._errors)

    def add(self, error: FieldError) -> None:
        self._errors.append(error)

    def extend(self, others: Problems, hint: str = "") -> None:
        self._errors += others._errors
        self._hints |= others._hints | {hint: None}

    @contextmanager
    def collected(self, located: Located, path: Path = ()) -> Iterator[None]:
        """Collects the errors that the block raises. An error without a place of its own gets that of ``path`` in ``located``."""
        try:
            yield
        except ManifestInvalid as invalid:
            self._errors += invalid.errors
            self._hints[invalid.hint] = None
        except LimitExceeded:
            raise
        except (InvalidInput, NotFound) as error:
            self.add(located.error(path, error.message))
            self._hints[error.hint] = None

    def raise_if_any(self) -> None:
        """Raises ManifestInvalid with everything that was found, by file and line."""
        if self._errors:
            errors = sorted(dict.fromkeys(self._errors), key=lambda error: (error.file, error.line))
            raise ManifestInvalid(errors, hint="; ".join(filter(None, self._hints)))


def invalid(located: Located, path: Path, message: str) -> ManifestInvalid:
    """Returns one problem with its place."""
    return ManifestInvalid([located.error(path, message)])
