"""Writes keystores, as wallets do."""

import json
import os
from pathlib import Path

from veil.cluster.chain.transactions.signer import LocalSigner


def save_keystore(signer: LocalSigner, path: Path, passphrase: str) -> None:
    """Writes ``signer``'s key encrypted (scrypt), readable by its owner only. Never overwrites."""
    text = json.dumps(signer._account.encrypt(passphrase))
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(descriptor, "w") as file:
        file.write(text + "\n")
