"""Each fault of an ID token gets its own answer."""

import json
from base64 import urlsafe_b64encode

import pytest
from joserfc import jwt
from joserfc.jwk import ECKey, OctKey

from veil.api.signin.id_tokens import CLOCKS_APART_S, NAME_MAX_CHARS, Person, person_in, signing_keys
from veil.base.settings.groups import OidcSettings
from veil.errors import Forbidden

NOW_S = 1_700_000_000
SETTINGS = OidcSettings(issuer="https://id.example.org", client_id="veil")
KEY, OTHER = (ECKey.generate_key("P-256", {"kid": "one"}) for _ in range(2))
SHARED = OctKey.generate_key(256, {"kid": "one"})
PUBLISHED = [{"kty": "new"}, {"kty": "RSA"}, SHARED.as_dict(private=True), OTHER.as_dict(use="enc"), KEY.as_dict()]
CLAIMS = {"iss": SETTINGS.issuer, "aud": "veil", "sub": "7", "exp": NOW_S + 300, "email": "ada@example.org"}
HEADER = {"alg": "ES256", "kid": "one"}


def read(token: str) -> Person:
    return person_in(token, list(signing_keys(PUBLISHED)), SETTINGS, NOW_S)


def unsigned(header: object) -> str:
    return "".join(urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in (header, CLAIMS))


def test_the_providers_names_are_apart_from_veils() -> None:
    claims = {"groups": "system:masters", "aud": ["other", "veil"], "exp": NOW_S - CLOCKS_APART_S + 1}
    person = read(jwt.encode({"alg": "ES256"}, CLAIMS | claims, KEY))
    assert (person.name, person.groups, person.expires_s) == ("oidc:ada@example.org", ("oidc:system:masters",), NOW_S + 1)


def test_only_google_may_name_itself_without_a_scheme() -> None:
    google = OidcSettings(issuer="https://accounts.google.com", client_id="veil")
    assert person_in(jwt.encode(HEADER, CLAIMS | {"iss": "accounts.google.com"}, KEY), [KEY], google, NOW_S).subject == "7"
    with pytest.raises(Forbidden, match="issuer is not"):
        read(jwt.encode(HEADER, CLAIMS | {"iss": "id.example.org"}, KEY))


@pytest.mark.parametrize(
    ("claims", "why"),
    [
        ({"iss": "https://id.example.org/"}, "issuer is not"),
        ({"aud": "veil-2"}, "audience is not"),
        ({"aud": ["veil", "other"], "azp": "other"}, "audience is not"),
        ({"exp": NOW_S - CLOCKS_APART_S}, "has expired"),
        ({"exp": None}, "invalid.*exp"),
        ({"exp": float("nan")}, "invalid.*exp"),
        ({"nbf": NOW_S + CLOCKS_APART_S + 1}, "not yet valid"),
        ({"sub": None}, "invalid.*sub"),
        ({"email_verified": False}, "has not verified"),
        ({"email_verified": "false"}, "has not verified"),
        ({"email": None}, "no name"),
        ({"email": "ada\n"}, "no name"),
        ({"email": "a" * (NAME_MAX_CHARS + 1)}, "no name"),
        ({"groups": [{}]}, "no list of names"),
    ],
)
def test_a_wrong_claim_is_named(claims: dict[str, object], why: str) -> None:
    with pytest.raises(Forbidden, match=why):
        read(jwt.encode(HEADER, CLAIMS | claims, KEY))


def test_only_the_providers_signature_counts() -> None:
    for token, why in (
        (unsigned({"alg": "none"}), "algorithm"),
        (jwt.encode({"alg": "HS256", "kid": "one"}, CLAIMS, SHARED), "algorithm"),
        (unsigned(HEADER), "not signed"),
        (unsigned(HEADER | {"alg": "RS256"}), "not signed"),
        (unsigned(HEADER | {"crit": 1}), "not signed|malformed"),
        (jwt.encode(HEADER | {"jwk": OTHER.as_dict()}, CLAIMS, OTHER), "not signed"),
        (jwt.encode(HEADER | {"typ": "at+jwt"}, CLAIMS, KEY), "no ID token"),
        *((text, "malformed") for text in ("", "..", "a.b.c", unsigned(["alg"]), unsigned("alg"), unsigned(1))),
    ):
        with pytest.raises(Forbidden, match=why):
            read(token)
