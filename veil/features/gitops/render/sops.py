"""Decrypts files of SOPS with age keys, by the real program, and remembers what was secret in them."""

import re

from veil.errors import FieldError, InvalidInput, ManifestInvalid
from veil.features.gitops.render.programs import WORK, RenderPrograms
from veil.features.gitops.render.secrecy import forms_of, scalars_of
from veil.model.manifest.parse import SUFFIXES

_FORMATS = {
    "json": re.compile(rb'\A\s*\{.*"mac":\s*"ENC\[', re.DOTALL),
    "yaml": re.compile(rb"^sops:", re.MULTILINE),
    "dotenv": re.compile(rb"^sops_mac=ENC\[", re.MULTILINE),
    "ini": re.compile(rb"^\[sops\]", re.MULTILINE),
}
_WHOLE_FILE = re.compile(rb'\s*\{\s*"data":\s*"ENC\[[^"]*",\s*"sops"')
_KEYS = ".config/sops/age/keys.txt"


class SopsFiles:
    """Opens files with ``keys``. ``secrets`` collects the values that no message may show."""

    def __init__(self, programs: RenderPrograms, key: str) -> None:
        self._programs = programs
        self._opened: dict[bytes, bytes] = {}
        self.keys = {key} - {""}
        self.secrets: set[str] = set()

    def opened(self, path: str, content: bytes) -> bytes:
        """Returns the plaintext. Raises ManifestInvalid.

        Without any key the ciphertext stays, and the verdict on its object refuses it.
        """
        if not self.keys or not (form := _format_of(path, content)):
            return content
        if content not in self._opened:
            plain = self._decrypted(path, content, form)
            self._opened[content] = plain
            for value in _values(plain, form) - _values(content, form):
                self.secrets |= forms_of(value)
        return self._opened[content]

    def _decrypted(self, path: str, content: bytes, form: str) -> bytes:
        """Decrypts a file with sops. Its error message is left out, because it may quote the key or the plaintext."""
        command = ["sops", "--decrypt", f"--input-type={form}", f"--output-type={form}", f"{WORK}/file"]
        try:
            return self._programs.run(command, {"file": content, _KEYS: "\n".join(sorted(self.keys)).encode()})
        except InvalidInput as error:
            why = error.message if error.hint else "no age key of the GitSource opens it, or it was changed without sops"
            hint = error.hint or "encrypt it again, for the recipient of spec.credentials.ageKey"
            raise ManifestInvalid([FieldError("", f"is encrypted with SOPS: {why}", path)], hint=hint) from None


def _format_of(path: str, content: bytes) -> str:
    if b"ENC[AES256_GCM," not in content:
        return ""
    if _WHOLE_FILE.match(content) and not path.endswith(SUFFIXES):
        return "binary"
    return next((form for form, marker in _FORMATS.items() if marker.search(content)), "")


def _values(content: bytes, form: str) -> set[str]:
    text = content.decode(errors="replace")
    if form in ("dotenv", "ini"):
        return {line.partition("=")[2].strip() for line in text.splitlines()}
    return {text} if form == "binary" else scalars_of(text)
