"""The pinned kustomize, helm and sops, an age key, and the repository of the guide."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

ROOT = Path(__file__).parents[3]
PROGRAMS = os.pathsep.join(str(ROOT / ".setup" / name / "bin") for name in ("kustomize", "clients/helm", "sops"))
PATH = os.pathsep.join([PROGRAMS, os.environ["PATH"]])
SECRET = "correct-horse-battery"

needs_programs = pytest.mark.skipif(
    not all(shutil.which(name, path=PATH) for name in ("kustomize", "helm", "sops")),
    reason="`make .setup/kustomize/bin/kustomize .setup/clients .setup/sops/bin/sops` installs the programs",
)


def _bech32(prefix: str, key: bytes) -> str:
    """Spells 32 bytes as age does (BIP 173)."""
    digits, check = [int.from_bytes(key) << 4 >> shift & 31 for shift in range(255, -1, -5)], 1
    for digit in [*(ord(char) >> 5 for char in prefix), 0, *(ord(char) & 31 for char in prefix), *digits, *[0] * 6]:
        top, check = check >> 25, (check & 0x1FFFFFF) << 5 ^ digit
        for bit, constant in enumerate((0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)):
            check ^= constant * (top >> bit & 1)
    digits += [(check ^ 1) >> shift & 31 for shift in range(25, -1, -5)]
    return f"{prefix}1" + "".join("qpzry9x8gf2tvdw0s3jn54khce6mua7l"[digit] for digit in digits)


KEY, OTHER_KEY = (_bech32("age-secret-key-", bytes([byte]) * 32).upper() for byte in (1, 2))
_RECIPIENT = _bech32("age", X25519PrivateKey.from_private_bytes(bytes([1]) * 32).public_key().public_bytes_raw())


def encrypted(text: str, form: str = "yaml") -> str:
    """Returns a file that KEY opens."""
    only = ["--encrypted-regex=^(data|stringData)$"] if form == "yaml" else []
    command = ["sops", "--encrypt", f"--age={_RECIPIENT}", f"--input-type={form}", f"--output-type={form}", *only, "/dev/stdin"]
    return subprocess.run(command, input=text, env={"PATH": PATH}, capture_output=True, text=True, check=True).stdout


def files_of_the_guide() -> dict[str, str]:
    page = (ROOT / "docs" / "how-to" / "deploy-from-git.md").read_text()
    files = dict(re.findall(r"```yaml\n# (\S+)\n(.*?)```", page, re.DOTALL))
    return files | {"production/secret.yaml": encrypted(files["production/secret.yaml"])}
