"""Puts marked words into manifests, and finds them again in any bytes."""

import base64
import hashlib
import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import numpy as np

from veil.base.types import ClusterId, Obj
from veil.model.wire.datasets import dataset_digest
from veil.model.wire.objects import object_id
from veil.secrecy.access.public_fields import PUBLIC_FIELDS, Occasion

WORD = re.compile(r"zq[a-z]{10}")

NEEDLE_BYTES = 8
"""No needle is shorter. A gigabyte of random bytes has one of 100,000 needles with a chance of 1e14 / 2**64 = 5e-6."""

_HEAD = 0xFFFFFF
_CHUNK_BYTES = 1 << 22


class MarkedWords:
    """Replaces ``§`` by a new word, ``§name`` by the same word throughout a scope, and ``¶`` by a new word in base64."""

    def __init__(self, seed: str = "") -> None:
        self._seed = seed
        self.fields: dict[str, set[str]] = defaultdict(set)
        """Where each word stands, such as ``Pod.spec.containers.name``. A marked key is ``KEY``, and its value ``VALUE``."""

    def word(self, name: str, field: str = "") -> str:
        digest = hashlib.sha256(f"{self._seed} {name}".encode()).digest()
        word = "zq" + "".join(chr(ord("a") + byte % 26) for byte in digest[:10])
        self.fields[word] |= {field} - {""}
        return word

    def mark(self, manifest: Obj, scope: str = "") -> Obj:
        marked: Obj = self._marked(manifest, manifest["kind"], scope)
        return marked

    def _marked(self, value: Any, field: str, scope: str) -> Any:
        def word_for(mark: re.Match[str]) -> str:
            word = self.word(scope + mark[2] if mark[2] else f"#{len(self.fields)}", field)
            return word if mark[1] == "§" else base64.b64encode(word.encode()).decode()

        if isinstance(value, list):
            return [self._marked(item, field, scope) for item in value]
        if isinstance(value, dict):
            return {
                self._marked(key, f"{field}.KEY", scope): self._marked(item, f"{field}.{'VALUE' if '§' in key else key}", scope)
                for key, item in value.items()
            }
        return re.sub(r"([§¶])([a-z]*)", word_for, value) if isinstance(value, str) else value

    def at(self, *parts: str) -> set[str]:
        """Returns the words in fields whose path has one of ``parts``."""
        return {word for word, fields in self.fields.items() for field in fields for part in parts if f".{part}." in f".{field}."}

    def public(self, *occasions: Occasion) -> set[str]:
        """Returns the words that the table lets others read: always, and on these ``occasions``."""
        return self.at(*(text for row in PUBLIC_FIELDS if row.occasion in (Occasion.ALWAYS, *occasions) for text in row.texts))

    def fields_of(self, words: set[str]) -> list[str]:
        return sorted({field for word in words for field in self.fields[word]})


class WordSearch:
    """Finds the marked words of ``texts`` by the texts themselves and by their unkeyed hashes: raw, in hex and in base64."""

    def __init__(self, texts: set[str], cluster: ClusterId) -> None:
        self._words: dict[bytes, list[str]] = {}
        for text in texts:
            hashes = (object_id("", text)[16:], hashlib.sha256(text.encode()).digest(), dataset_digest(cluster, text))
            for form in (text.encode(), text.upper().encode(), *(digest[:12] for digest in hashes)):
                self._words |= dict.fromkeys(_encodings(form), WORD.findall(text))
        self._lengths = {len(needle) for needle in self._words}
        assert min(self._lengths) >= NEEDLE_BYTES
        self._is_head = np.zeros(_HEAD + 1, bool)
        self._is_head[[int.from_bytes(needle[:3], "little") for needle in self._words]] = True
        self._starts = {needle[:NEEDLE_BYTES] for needle in self._words}

    def words_in(self, data: bytes) -> set[str]:
        """Reads ``data`` once, however many words there are."""
        words: set[str] = set()
        heads: Any = np.ndarray((max(0, len(data) - 3),), "<u4", data, strides=(1,))
        for start in range(0, len(heads), _CHUNK_BYTES):
            for at in (start + np.flatnonzero(self._is_head[heads[start : start + _CHUNK_BYTES] & _HEAD])).tolist():
                if data[at : at + NEEDLE_BYTES] in self._starts:
                    words.update(*(self._words.get(data[at : at + length], ()) for length in self._lengths))
        return words


def _encodings(data: bytes) -> Iterator[bytes]:
    yield from (data, data[:NEEDLE_BYTES].hex().encode() if not data.isascii() else data.hex().encode())
    for shift in range(3):  # base64 encodes three bytes at a time, wherever the text begins
        whole = data[shift : shift + (len(data) - shift) // 3 * 3]
        if len(whole) >= NEEDLE_BYTES:
            yield from (base64.b64encode(whole), base64.urlsafe_b64encode(whole))
