"""Remembers on the disk which signer has signed which image, so that a restart needs neither the registry nor cosign."""

import hashlib
import json
import os
from pathlib import Path

from veil.base import presence
from veil.host.signatures.signers import ImageSigner

KEPT_MAX = 4096
"""How many pairs of an image and a signer are remembered, each as an empty file. The least recently used go first."""


class VerifiedImages:
    """Keeps what cosign has verified in ``folder``. An ``image`` is a repository with a digest.

    A signer counts by its key, or by its identity, repository and root: another signer under the same name inherits nothing.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    def has(self, image: str, signer: ImageSigner) -> bool:
        path = self._path(image, signer)
        try:
            os.utime(path)
        except OSError:
            return presence.exists(path)  # the file may exist on a disk that cannot be written
        return True

    def add(self, image: str, signer: ImageSigner) -> None:
        """Remembers that ``signer`` has signed ``image``. Blocks. Raises OSError."""
        self._folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._path(image, signer).touch()
        if len(kept := list(self._folder.iterdir())) > KEPT_MAX:
            for path in sorted(kept, key=lambda file: file.stat().st_mtime_ns)[:-KEPT_MAX]:
                path.unlink(missing_ok=True)

    def _path(self, image: str, signer: ImageSigner) -> Path:
        root = hashlib.sha256(signer.trusted_root).hexdigest()
        fact = json.dumps([image, signer.key, signer.issuer, signer.subject, root, *filter(None, [signer.repository])])
        return self._folder / hashlib.sha256(fact.encode()).hexdigest()
