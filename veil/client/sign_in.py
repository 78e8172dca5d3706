"""The paths and messages by which clients sign in and manage tokens."""

from typing import Annotated

import msgspec

ABOUT = "/sign-in"
BROWSER = "/sign-in/browser"
DEVICE = "/sign-in/device"
SESSION = "/sign-in/session"
TOKENS = "/tokens"

SESSION_PREFIX = "veil-session-"
PROGRAM_PREFIX = "veil-token-"
"""Scanners for secrets can look for these."""

PENDING = "authorization_pending"
SLOW_DOWN = "slow_down"

WORD_MAX_CHARS = 8192

_Word = Annotated[str, msgspec.Meta(max_length=WORD_MAX_CHARS)]


class BrowserWish(msgspec.Struct, frozen=True, rename="camel"):
    """Says where the provider shall send the browser with its code."""

    redirect_uri: _Word


class SignInOffer(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """Says where the person signs in. The client keeps ``verifier`` secret, and compares ``state`` with the browser's."""

    url: Annotated[str, msgspec.Meta(pattern=r"^https://[!-~]+\Z")]
    verifier: str
    state: str = ""
    device_code: str = ""
    user_code: str = ""
    interval_seconds: int = 0
    expires_seconds: int = 0


class SignInProof(msgspec.Struct, frozen=True, rename="camel"):
    """Has the offer's verifier, and either the browser's code with its address or the device code."""

    verifier: _Word
    code: _Word = ""
    redirect_uri: _Word = ""
    device_code: _Word = ""


class SignInResult(msgspec.Struct, frozen=True, omit_defaults=True):
    """Has a session's token, or in ``waiting`` one of PENDING and SLOW_DOWN."""

    token: str = ""
    user: str = ""
    groups: tuple[str, ...] = ()
    expires: str = ""
    waiting: str = ""
    warnings: tuple[str, ...] = ()


class TokenWish(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """Asks for a program's token. An empty ``namespace`` means all, and an empty ``name`` one that the node chooses."""

    role: _Word
    namespace: _Word
    expires_seconds: int
    name: str = ""
