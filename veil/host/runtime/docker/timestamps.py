"""Reads and writes times as the Docker API does (RFC 3339 with up to nine decimals), to the nanosecond."""

from datetime import datetime

NS_PER_S = 10**9


def nanoseconds(text: str) -> int:
    """Returns the nanoseconds since 1970; 0 for the zero time, which means never. Raises ValueError."""
    whole, _, rest = text.partition(".")
    digits = rest[: len(rest) - len(rest.lstrip("0123456789"))]
    zone = rest[len(digits) :] if rest else ""
    if not rest and whole.endswith("Z"):
        whole = whole[:-1]
        zone = "Z"
    seconds = int(datetime.fromisoformat(whole + zone.replace("Z", "+00:00")).timestamp())
    return max(0, seconds * NS_PER_S + int((digits or "0").ljust(9, "0")))


def query_time(ns: int) -> str:
    """Returns a time as the API's queries take it."""
    return f"{ns // NS_PER_S}.{ns % NS_PER_S:09d}"
