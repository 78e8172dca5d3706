"""Encrypts a backup in the format of age (age-encryption.org/v1), so that the program `age` opens it too.

The format proves no origin: a holder of the recipient can make a file that opens. No message quotes a key or a passphrase.
"""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

import pyrage

from veil.errors import InvalidInput

_STARTS = (b"age-encryption.org/", b"-----BEGIN AGE ENCRYPTED FILE-----")


def is_encrypted(content: bytes) -> bool:
    return content.startswith(_STARTS)


def encryptor(recipients: Sequence[str], passphrase_file: Path | None) -> Callable[[bytes], bytes] | None:
    """Returns what encrypts a backup; None if the operator has named neither. Raises InvalidInput."""
    if recipients and passphrase_file:
        raise InvalidInput("--recipient and --passphrase-file cannot be combined", hint="leave one of them out")
    if passphrase_file:
        return partial(pyrage.passphrase.encrypt, passphrase=_passphrase(passphrase_file))
    return partial(pyrage.encrypt, recipients=[_recipient(text) for text in recipients]) if recipients else None


def decrypted(content: bytes, identity_file: Path | None, passphrase_file: Path | None) -> bytes:
    """Returns the plain backup. Raises InvalidInput."""
    if identity_file and passphrase_file:
        raise InvalidInput("--identity and --passphrase-file cannot be combined", hint="leave one of them out")
    try:
        if passphrase_file and is_encrypted(content):
            return bytes(pyrage.passphrase.decrypt(content, _passphrase(passphrase_file)))
        if identity_file and is_encrypted(content):
            return bytes(pyrage.decrypt(content, _identities(identity_file)))
    except pyrage.DecryptError as error:
        hint = "name the key or the passphrase that it was encrypted for. If that is the one, use another copy"
        raise InvalidInput(f"{identity_file or passphrase_file} does not open the backup: {error}", hint=hint) from error
    if is_encrypted(content):
        raise InvalidInput("the backup is encrypted", hint="add --identity FILE or --passphrase-file FILE")
    if identity_file or passphrase_file:
        hint = "if you expect that, leave the option out. Otherwise the file was exchanged"
        raise InvalidInput("the file is not encrypted", hint=hint)
    return content


def _passphrase(path: Path) -> str:
    lines = _text(path, "--passphrase-file").splitlines()
    if len(lines) != 1 or not lines[0].strip():
        raise InvalidInput(f"{path} has no passphrase, or several lines", hint="write the passphrase as its only line")
    return lines[0]


def _recipient(text: str) -> object:
    if len(text.strip().splitlines()) > 1:
        raise InvalidInput("--recipient has several lines", hint="repeat the option for each key")
    kind = pyrage.ssh if text.startswith("ssh-") else pyrage.x25519
    try:
        return kind.Recipient.from_str(text.strip())
    except pyrage.RecipientError:
        hint = "name the line age1… of `age-keygen -y`, or ssh-ed25519 …. For other keys, pipe `veil node backup -` into age"
        raise InvalidInput("--recipient is no public key that Veil can use", hint=hint) from None


def _identities(path: Path) -> list[object]:
    text = _text(path, "--identity")
    keys = [line.strip() for line in text.splitlines() if line.strip().startswith("AGE-SECRET-KEY-1")]
    try:
        return [pyrage.x25519.Identity.from_str(key) for key in keys] or [pyrage.ssh.Identity.from_buffer(text.encode())]
    except pyrage.IdentityError:
        hint = "name a file of age-keygen, or an ssh key without a passphrase. For others, pipe age into `veil node restore -`"
        raise InvalidInput(f"{path} has no private key that Veil can use", hint=hint) from None


def _text(path: Path, option: str) -> str:
    try:
        return path.expanduser().read_text(encoding="utf-8-sig")
    except OSError, RuntimeError:  # the operator may have typed the secret itself, which these errors quote
        raise InvalidInput(f"the file that {option} names cannot be read", hint="name a file, and not its content") from None
    except UnicodeDecodeError:
        raise InvalidInput(f"{path} is no text in UTF-8", hint="save it as plain text") from None
