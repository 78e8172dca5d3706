"""Turns what a person names as their key into a :class:`~veil.cluster.chain.transactions.signer.Signer`.

That is an Ethereum keystore (JSON, encrypted, as geth, foundry and wallets write it), a file with the raw key (for development),
or a signing server as ``URL#ADDRESS``.
"""

import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from veil.base.types import Secret
from veil.cluster.chain.transactions.signer import LocalSigner, Signer, private_text
from veil.errors import ConfigInvalid, Forbidden

RAW_KEY = "VEIL_OPERATOR_KEY"
"""This environment variable holds a raw key. Use it only for development: others may read a process's environment."""


def open_signer(where: Path | str, *, passphrase_file: Path | None = None, ask: Callable[[str], str] | None = None) -> Signer:
    """Returns the signer that ``where`` (a file, or ``URL#ADDRESS``) means.

    An encrypted key's passphrase is the first line of ``passphrase_file``, as for geth, or all of it; without such a file ``ask``
    is called with a question.

    Raises ConfigInvalid, Forbidden (wrong passphrase).
    """
    if isinstance(where, str) and where.startswith(("http://", "https://")):
        from veil.cluster.chain.transactions.remote_signer import remote

        return remote(where)
    path = Path(where)
    try:
        text = private_text(path)
    except OSError as error:
        raise ConfigInvalid(f"{path}: no key can be read: {error.strerror or error}", hint="name one with --keystore") from error
    if not text.lstrip().startswith("{"):
        return LocalSigner.load(path)
    try:
        keystore = json.loads(text)
    except ValueError as error:
        raise ConfigInvalid(f"{path}: neither a raw key nor a JSON keystore: {error}", hint="export it again") from error
    whole_text = _passphrase(path, passphrase_file, ask)
    first_line = (whole_text.splitlines() or [""])[0]
    try:
        return _decrypted(path, keystore, first_line)
    except Forbidden:
        if first_line == whole_text:
            raise
    return _decrypted(path, keystore, whole_text)


def signer_of_environment() -> Signer | None:
    """Returns the raw key in the environment, if there is one. Raises ConfigInvalid."""
    text = os.environ.get(RAW_KEY, "")
    if not text:
        return None
    try:
        return LocalSigner(Secret(bytes.fromhex(text.removeprefix("0x"))))
    except ValueError as error:
        raise ConfigInvalid(f"{RAW_KEY}: not a secp256k1 key", hint="64 hexadecimal digits") from error


def _passphrase(path: Path, file: Path | None, ask: Callable[[str], str] | None) -> str:
    if file is not None:
        try:
            return private_text(file).rstrip("\n")
        except OSError as error:
            raise ConfigInvalid(
                f"{file}: no passphrase can be read: {error.strerror or error}", hint="name another file"
            ) from error
    if ask is None:
        raise ConfigInvalid(f"{path} is encrypted", hint="set VEIL_KEYSTORE_PASSPHRASE_FILE to a file with its passphrase")
    return ask(f"Passphrase of {path}")


def _decrypted(path: Path, keystore: dict[str, Any], passphrase: str) -> LocalSigner:
    from veil.cluster.chain.accounts import Account

    try:
        return LocalSigner(Secret(bytes(Account.decrypt(keystore, passphrase))))
    except ValueError as error:
        if "MAC" in str(error):
            raise Forbidden(f"{path}: wrong passphrase", hint="try again; a forgotten passphrase cannot be recovered") from error
        raise ConfigInvalid(f"{path}: not an Ethereum keystore: {error}", hint="version 3, as geth writes it") from error
    except (KeyError, TypeError, NotImplementedError) as error:
        raise ConfigInvalid(f"{path}: not an Ethereum keystore: {error}", hint="version 3, as geth writes it") from error
