"""Classifies an endpoint's refusals: a rate limit, missing state, too many blocks or calls, or no JSON-RPC at all.

Codes and words differ between clients and providers, and one code means different things: -32005 is "too many requests" here and
"too many blocks" there. So the message decides where the code is ambiguous.
"""

import re
from email.utils import parsedate_to_datetime

TOO_OFTEN_STATUSES = (429,)
TOO_LARGE_STATUS = 413
"""QuickNode sends this status for a range that is too wide, and proxies for a batch that is too long."""

TOO_OFTEN_CODES = (429, -32007)
_TOO_OFTEN = re.compile(
    r"too many requests|rate.?limit|request limit|requests? (count|rate)|per second|throughput|compute units",
    re.IGNORECASE,
)

_BEHIND = re.compile(
    "blockoutofrange"  # anvil
    "|header (for hash )?not found|beyond current head|missing trie node|state .*not available"  # geth, Erigon
    "|world state unavailable"  # Besu
    "|no state available"  # Nethermind
    "|beyond head block|block not found|unknown block|state .*pruned",  # reth, and others
    re.IGNORECASE,
)

_TOO_MUCH = re.compile("results|response size|too big|time.?out|timed out|took too long", re.IGNORECASE)
_BLOCKS = re.compile(r"\[(0x[0-9a-f]+), ?(0x[0-9a-f]+)\]", re.IGNORECASE)
_NUMBER = re.compile(r"\b\d[\d,]*\b")

_MARKUP = re.compile(r"<(style|script)\b.*?</\1>|<[^>]*>", re.DOTALL | re.IGNORECASE)

WORDS_MAX = 120
"""How many characters an error quotes of an answer that is no JSON-RPC."""


def is_asked_too_often(code: int, message: str) -> bool:
    """True if the refusal is a rate limit: it says nothing about the request, which will be answered later."""
    return code in TOO_OFTEN_CODES or ("revert" not in message.lower() and _TOO_OFTEN.search(message) is not None)


def is_about_the_batch(message: str) -> bool:
    """True if a call was refused because of its batch. A revert does not count: a contract may use the word "batch" too."""
    return "batch" in message.lower() and "revert" not in message.lower()


def is_behind(message: str) -> bool:
    """True if the endpoint lacks a block or its state, because it does not have it yet or has dropped it."""
    return _BEHIND.search(message) is not None


def is_too_much_found(message: str) -> bool:
    """True if a range of blocks was refused for what it contains. That says nothing about the next range."""
    return _TOO_MUCH.search(message) is not None


def blocks_granted(message: str, refused: int) -> int | None:
    """Returns how many blocks the endpoint would search at once, if its refusal of ``refused`` blocks says so; else None."""
    if (suggested_range := _BLOCKS.search(message)) is not None:
        granted = int(suggested_range[2], 16) - int(suggested_range[1], 16) + 1
        return granted if 0 < granted < refused else None
    if is_too_much_found(message):
        return None
    numbers = [int(number.replace(",", "")) for number in _NUMBER.findall(message)]
    return max((number for number in numbers if 1 < number < refused), default=None)


def retry_after_s(header: str, now_s: float) -> float:
    """Returns how long ``Retry-After`` (seconds or a date) asks the client to wait; 0 if the header cannot be read."""
    try:
        return max(0.0, float(header) if header.strip().isdigit() else parsedate_to_datetime(header).timestamp() - now_s)
    except TypeError, ValueError:
        return 0.0


def first_words(text: bytes) -> str:
    """Returns the beginning of a page or a text, on one line, without its markup."""
    plain = _MARKUP.sub(" ", text[:4096].decode(errors="replace"))
    words = " ".join("".join(letter if letter.isprintable() else " " for letter in plain).split())
    return words if len(words) <= WORDS_MAX else words[:WORDS_MAX].rstrip() + " …"


def hint(status: int) -> str:
    """Returns what to do about an HTTP status that came without a JSON-RPC answer."""
    if status in (401, 403):
        return "check the key in VEIL_CHAIN_RPC"
    if status == 404:
        return "check the path in VEIL_CHAIN_RPC"
    return (
        "the endpoint, or a proxy in front of it, is down: wait, or use another" if status >= 500 else "is this an RPC endpoint?"
    )
