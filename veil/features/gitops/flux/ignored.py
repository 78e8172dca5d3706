"""Leaves out the files that a source's ``ignore`` or its ``.sourceignore`` names."""

import io
from pathlib import PurePosixPath

from dulwich.ignore import IgnoreFilter, read_ignore_patterns

from veil.features.gitops.build.files import CommitFiles


def not_ignored(files: CommitFiles, paths: list[str], patterns: str) -> list[str]:
    text = files.raw(".sourceignore") if ".sourceignore" in files.folder("") else b""
    ignored = IgnoreFilter(read_ignore_patterns(io.BytesIO(text + b"\n" + patterns.encode())))

    def is_ignored(path: str) -> bool:
        names = (path, *(f"{parent}/" for parent in PurePosixPath(path).parents[:-1]))
        return next((verdict for verdict in map(ignored.is_ignored, names) if verdict is not None), False)

    return [path for path in paths if not is_ignored(path)]
