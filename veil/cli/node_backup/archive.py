"""Turns a node's backup into bytes and back.

The format is a tar file that begins with `backup.json`. It is compressed with gzip, whose checksum covers all of it.
"""

import gzip
import io
import tarfile
import zlib
from dataclasses import dataclass

import msgspec

from veil.errors import InvalidInput

HEAD = "backup.json"

Entries = dict[str, bytes | None]
"""Maps each path in the node's directory to the file's content, or to None for a folder."""


class BackupHead(msgspec.Struct, frozen=True, tag="node-backup/1"):
    """Says when the backup was made, by which release, and of which directory."""

    made_s: int
    release: str
    directory: str
    proxy: dict[str, str] = {}
    """The proxy's variables that the node's services get, with its login."""


@dataclass(frozen=True, slots=True, repr=False)
class NodeBackup:
    """Holds a whole backup in memory."""

    head: BackupHead
    entries: Entries

    def to_bytes(self) -> bytes:
        with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w:gz", compresslevel=6) as archive:
            for name, content in ((HEAD, msgspec.json.encode(self.head)), *self.entries.items()):
                member = tarfile.TarInfo(name)
                if content is None:
                    member.type = tarfile.DIRTYPE
                    member.mode = 0o700
                else:
                    member.type = tarfile.REGTYPE
                    member.mode = 0o600
                member.size = len(content or b"")
                member.mtime = self.head.made_s
                archive.addfile(member, io.BytesIO(content or b""))
        return packed.getvalue()

    @classmethod
    def from_bytes(cls, packed: bytes) -> NodeBackup:
        """Reads what :meth:`to_bytes` wrote. Raises InvalidInput."""
        try:
            with tarfile.open(fileobj=io.BytesIO(gzip.decompress(packed)), mode="r:") as archive:
                members = [(member.name, _content(archive, member)) for member in archive]
        except (OSError, EOFError, zlib.error, tarfile.TarError) as error:
            hint = "use another copy. If another program than age has encrypted it, decrypt it first"
            raise InvalidInput("the file is damaged, or is no backup of a node", hint=hint) from error
        if not (entries := dict(members[1:])).get("peer.key") or members[0][0] != HEAD:
            raise InvalidInput("`veil node backup` did not make this file", hint="unpack an archive of your own with tar")
        try:
            return cls(msgspec.json.decode(members[0][1] or b"", type=BackupHead), entries)
        except msgspec.DecodeError as error:
            raise InvalidInput("this release cannot read the backup", hint="install the release that made it") from error


def _content(archive: tarfile.TarFile, member: tarfile.TarInfo) -> bytes | None:
    if {"", ".."} & set(member.name.split("/")) or not (member.isfile() or member.isdir()):
        raise tarfile.ReadError("an entry leads out of the directory")
    file = archive.extractfile(member)
    return file.read() if file else None
