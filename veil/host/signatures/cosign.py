"""Has the cosign program verify signatures that are on the disk, against a trusted root that is on the disk.

cosign gets no image's name, no login and no variable of the node. With a trusted root it asks no server, not even for a key.
"""

import asyncio
import logging
import re
import shutil
import sys
import tempfile
from pathlib import Path

from veil.base import presence
from veil.base.processes import child, subprocesses
from veil.errors import RuntimeFailed
from veil.host.signatures.bundles import SIGNS_IMAGE
from veil.host.signatures.signers import ImageSigner, root_parts
from veil.host.signatures.stored import StoredSignatures

log = logging.getLogger(__name__)

LEAST_VERSION = (3, 0, 4)
"""Older versions accept a log's entry that belongs to another signature (CVE-2026-22703), or read no bundles."""

RUN_MAX_S = 60.0
"""How long one run may take. It needs a fraction of a second on an idle machine."""

WORDS_MAX_CHARS = 300
PACKAGED = Path(sys.prefix, "libexec", "veil", "cosign")
INSTALL = f"install cosign {'.'.join(map(str, LEAST_VERSION))} or later in the node's PATH"

_NO_AUTHORITIES = b'{"mediaType":"application/vnd.dev.sigstore.trustedroot+json;version=0.1"}'
"""A key is verified with this empty trusted root. Without one, cosign would download sigstore's."""


class Cosign:
    """Runs the cosign that is in ``path``, a list of folders; by default the package's, or else that in the node's PATH."""

    def __init__(self, path: str | None = None) -> None:
        self._path = path
        self._name = str(PACKAGED) if path is None and presence.exists(PACKAGED) else "cosign"
        self._checked_program: str | None = None
        """Holds the path of the program, once its version was found new enough."""

    async def problem(self) -> str:
        """Returns why this node cannot verify signatures; empty if it can."""
        if (program := shutil.which(self._name, path=self._path)) is None:
            return "cosign is not installed"
        if program != self._checked_program:
            try:
                _, output = await _run([program, "version"], Path("/"))
            except RuntimeFailed as error:
                return error.message
            version = re.search(r"GitVersion:\s+v?(\d+)\.(\d+)\.(\d+)", output)
            if version is None or tuple(map(int, version.groups())) < LEAST_VERSION:
                return f"cosign is too old ({'.'.join(version.groups()) if version else 'unknown version'})"
            self._checked_program = program
        return ""

    async def verifies(self, stored: StoredSignatures, signer: ImageSigner) -> bool:
        """True if one of the signatures is the signer's, and is about this very digest.

        Call it once :meth:`problem` has found none. Raises RuntimeFailed if cosign gives no answer, and OSError.
        """
        assert self._checked_program is not None
        with tempfile.TemporaryDirectory(prefix="veil-cosign-") as name:
            folder = Path(name)
            for command in await asyncio.to_thread(_prepared, folder, stored, signer):
                code, output = await _run([self._checked_program, *command], folder)
                if code == 0:
                    return True
                last_line = output.strip().rpartition("\n")[2][:WORDS_MAX_CHARS]
                log.info("a signature of %s is not that of %s: %r", stored.digest, signer.name, last_line)
        return False


def signer_options(signer: ImageSigner) -> list[str]:
    """Returns the options by which cosign accepts only this signer.

    An identity needs each proof that its trusted root can check: a log's entry if it lists a log, else a time stamp.
    """
    if signer.key:
        return ["--trusted-root=root.json", "--key=signer.pub", "--insecure-ignore-tlog"]
    parts = root_parts(signer.trusted_root)
    return [
        "--trusted-root=root.json",
        f"--certificate-identity={signer.subject}",
        f"--certificate-oidc-issuer={signer.issuer}",
        *([f"--certificate-github-workflow-repository={signer.repository}"] if signer.repository else []),
        *([] if "tlogs" in parts else ["--insecure-ignore-tlog", "--use-signed-timestamps"]),
        *([] if "ctlogs" in parts else ["--insecure-ignore-sct"]),
    ]


def _prepared(folder: Path, stored: StoredSignatures, signer: ImageSigner) -> list[list[str]]:
    """Writes what cosign reads, and returns the commands of which one has to succeed."""
    (folder / "root.json").write_bytes(signer.trusted_root or _NO_AUTHORITIES)
    (folder / "signer.pub").write_text(signer.key)
    options = signer_options(signer)
    commands = []
    attestation_options = [f"--digest={stored.digest.removeprefix('sha256:')}", "--digestAlg=sha256", f"--type={SIGNS_IMAGE}"]
    for number, bundle in enumerate(stored.bundles):
        (folder / f"bundle-{number}.json").write_bytes(bundle.content)
        (folder / f"payload-{number}").write_bytes(bundle.payload)
        if bundle.payload:
            verb = "verify-blob"
            arguments = [f"payload-{number}"]
        else:
            verb = "verify-blob-attestation"
            arguments = attestation_options
        commands.append([verb, *options, f"--bundle=bundle-{number}.json", *arguments])
    return commands


async def _run(command: list[str], folder: Path) -> tuple[int, str]:
    """Returns the exit code and the output. Raises RuntimeFailed."""
    try:
        process = await subprocesses.start(
            *command,
            cwd=folder,
            env=child.environment() | {"HOME": str(folder)},
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
    except OSError as error:
        raise RuntimeFailed(f"cosign cannot be started: {error.strerror}", hint=INSTALL) from error
    try:
        output, _ = await subprocesses.finish(process, deadline_s=RUN_MAX_S)
    except TimeoutError as error:
        raise RuntimeFailed(f"cosign did not answer within {RUN_MAX_S:.0f} s", hint="check the machine's load") from error
    if (code := await process.wait()) < 0:
        raise RuntimeFailed(f"cosign was ended by signal {-code}", hint="check the machine's memory")
    return code, output.decode(errors="replace")
