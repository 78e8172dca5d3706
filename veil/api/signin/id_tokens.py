"""Checks an ID token, and reads the person in it.

Source: OpenID Connect Core 1.0, section 3.1.3.7.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from joserfc import jwk, jws, jwt
from joserfc.errors import ExpiredTokenError, JoseError

from veil.base.settings.groups import OidcSettings
from veil.base.types import Obj
from veil.errors import Forbidden

ALGORITHMS = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512")
"""All of these algorithms use a public key. With a shared secret, every holder could sign."""

CLOCKS_APART_S = 60
NAME_MAX_CHARS = 255

PREFIX = "oidc:"
"""Precedes each name that comes from the provider, so that the provider cannot name a user or a group of Veil's own."""

_MALFORMED = (JoseError, ValueError, TypeError, KeyError, RecursionError)
_SIGN_IN = "sign in again"
_GOOGLE = "https://accounts.google.com", "accounts.google.com"
"""Google's tokens name their issuer in either form."""


class UnknownSigner(Forbidden):
    """None of the given keys has signed the token. The provider may have a newer one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Person:
    """Holds what a valid ID token says. ``subject`` is the provider's lasting name for the person."""

    subject: str
    name: str
    groups: tuple[str, ...]
    nonce: str
    expires_s: float
    has_unlisted_groups: bool = False
    """True if the token only says where to ask for the groups, as Entra ID's do above 200."""


def signing_keys(published: Sequence[Obj]) -> Iterator[jwk.Key]:
    """Yields the public keys for signatures. Providers publish others too, and kinds that the library does not know."""
    for key in published:
        if key.get("kty") != "oct" and key.get("use", "sig") == "sig":
            with suppress(*_MALFORMED):
                yield jwk.import_key(key)


def person_in(token: str, keys: Sequence[jwk.Key], settings: OidcSettings, now_s: float) -> Person:
    """Returns the person whom the provider vouches for. Raises Forbidden with the cause."""
    claims = _signed_claims(token, keys)
    _check(claims, settings, now_s)
    name = claims.get(settings.username_claim)
    groups = claims.get(settings.groups_claim) or []
    groups = groups if isinstance(groups, list) else [groups]
    if not _is_name(name):
        raise Forbidden(
            f"the ID token has no name in its claim {settings.username_claim}",
            hint="have the provider put that claim into ID tokens, or set VEIL_OIDC_USERNAME_CLAIM",
        )
    if settings.username_claim == "email" and claims.get("email_verified", True) not in (True, "true"):
        raise Forbidden(f"the provider has not verified the address {name}", hint="verify it there, and sign in again")
    if not all(map(_is_name, groups)):
        raise Forbidden(f"the ID token's claim {settings.groups_claim} is no list of names", hint="check VEIL_OIDC_GROUPS_CLAIM")
    distributed_claims = claims.get("_claim_names")
    return Person(
        subject=claims["sub"],
        name=f"{PREFIX}{name}",
        groups=tuple(sorted({PREFIX + group for group in groups})),
        nonce=str(claims.get("nonce", "")),
        expires_s=claims["exp"] + CLOCKS_APART_S,
        has_unlisted_groups=not groups and isinstance(distributed_claims, dict) and settings.groups_claim in distributed_claims,
    )


def _signed_claims(token: str, keys: Sequence[jwk.Key]) -> Obj:
    registry = jws.JWSRegistry(algorithms=ALGORITHMS, strict_check_header=False)
    try:
        header = dict(jws.extract_compact(token.encode(), registry=registry).headers())
    except _MALFORMED as error:
        raise Forbidden("the ID token is malformed", hint=_SIGN_IN) from error
    if header.get("alg") not in ALGORITHMS:
        raise Forbidden("the ID token's algorithm is not accepted", hint=f"have the provider sign with {', '.join(ALGORITHMS)}")
    if str(header.get("typ", "JWT")).lower().endswith("+jwt"):  # a token for access or for a logout (RFC 8725, 3.11)
        raise Forbidden("the token is no ID token", hint="send the ID token")
    for key in keys:
        if header.get("kid") in (None, key.kid):
            with suppress(*_MALFORMED):
                return jwt.decode(token, key, registry=registry).claims
    raise UnknownSigner("the ID token is not signed with a key of the provider", hint=_SIGN_IN)


def _check(claims: Obj, settings: OidcSettings, now_s: float) -> None:
    required: jwt.ClaimsOption = {"essential": True}
    try:
        jwt.JWTClaimsRegistry(int(now_s), CLOCKS_APART_S, iss=required, sub=required, aud=required, exp=required).validate(claims)
    except ExpiredTokenError as error:
        raise Forbidden("the ID token has expired", hint="sign in again, or check the node's clock") from error
    except JoseError as error:
        raise Forbidden(
            f"the ID token is invalid: {error.description}", hint="check the provider and the node's clock"
        ) from error
    if claims["iss"] != settings.issuer and (settings.issuer, claims["iss"]) != _GOOGLE:
        raise Forbidden(f"the ID token's issuer is not {settings.issuer}", hint="check VEIL_OIDC_ISSUER")
    audiences = claims["aud"] if isinstance(claims["aud"], list) else [claims["aud"]]
    if settings.client_id not in audiences or claims.get("azp", settings.client_id) != settings.client_id:
        raise Forbidden(f"the ID token's audience is not {settings.client_id}", hint="check VEIL_OIDC_CLIENT_ID")


def _is_name(name: object) -> bool:
    return isinstance(name, str) and 0 < len(name) <= NAME_MAX_CHARS and name.isprintable()
