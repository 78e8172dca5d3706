"""Imitates the habits of Dex, Okta, Entra ID and Google on the loopback. tests/oidc/test_dex.py meets those of Dex in earnest."""

from base64 import b64encode
from collections.abc import Mapping
from itertools import count

from aiohttp import web
from joserfc import jwt
from joserfc.jwk import ECKey

from veil.base.types import Clock, Obj

KEY = ECKey.generate_key("P-256", {"kid": "first"})
SECRET = "of-the-nodes"
HEADER = "Basic " + b64encode(f"veil:{SECRET}".encode()).decode()
Form = Mapping[str, str]


def refusal(code: str, status: int = 400) -> web.Response:
    return web.json_response({"error": code}, status=status)


class Standard:
    """Follows the standards strictly: a refresh token needs consent, and works once."""

    page_field, pending_status = "verification_uri", 400
    unknown_token, deleted_person = ("invalid_grant", 400), ("invalid_grant", 400)

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.issuer = ""
        self.subject = "ada"
        """The person who signs in next."""
        self.claims: Obj = {"groups": ["shop"]}
        self.page_query: Form = {}
        self.refresh_tokens: dict[str, str] = {}
        self.deleted: set[str] = set()
        self.is_code_confirmed = False
        self.refused_clients = 0
        self._numbers = count()

    def offers(self) -> Obj:
        return {"scopes_supported": ["email", "offline_access"], "grant_types_supported": ["refresh_token"]}

    def visit(self, query: Form) -> None:
        self.page_query = query

    def gives_refresh_token(self) -> bool:
        return self.page_query.get("prompt") == "consent"

    def knows_client(self, path: str, form: Form, *, has_header: bool) -> bool:
        return has_header != (form.get("client_secret") == SECRET)

    def new_refresh_token(self, subject: str) -> str:
        token = f"refresh-{next(self._numbers)}"
        self.refresh_tokens[token] = subject
        return token

    async def answer(self, request: web.BaseRequest) -> web.Response:
        if request.path == "/keys":
            return web.json_response({"keys": [KEY.as_dict()]})
        if request.method == "GET":
            document = {
                f"{name}_endpoint": f"{self.issuer}/{name}" for name in ("authorization", "token", "device_authorization")
            }
            document["token_endpoint_auth_methods_supported"] = ["client_secret_basic", "client_secret_post"]
            return web.json_response({"issuer": self.issuer, "jwks_uri": f"{self.issuer}/keys", **document, **self.offers()})
        form = await request.post()
        if not self.knows_client(request.path, form, has_header=request.headers.get("Authorization") == HEADER):
            self.refused_clients += 1
            return refusal("invalid_client", 401)
        if request.path == "/token":
            return await self.trade(form)
        return web.json_response({"device_code": "d", "user_code": "u", self.page_field: self.issuer, "expires_in": 600})

    async def trade(self, form: Form) -> web.Response:
        subject = self.refresh_tokens.get(form["refresh_token"]) if "refresh_token" in form else self.subject
        if subject is None:
            return refusal(*self.unknown_token)
        if subject in self.deleted:
            return refusal(*self.deleted_person)
        if "device_code" in form and not self.is_code_confirmed:
            return refusal("authorization_pending", self.pending_status)
        self.refresh_tokens.pop(form.get("refresh_token", ""), None)
        claims = {"iss": self.issuer, "aud": "veil", "sub": subject, "exp": int(self.clock.now_s()) + 600, **self.claims}
        claims |= {"email": f"{subject}@example.org", "nonce": self.page_query.get("nonce")}
        tokens = {"id_token": jwt.encode({"alg": "ES256"}, claims, KEY)}
        if "code" not in form or self.gives_refresh_token():
            tokens["refresh_token"] = self.new_refresh_token(subject)
        return web.json_response(tokens)


class HeaderOnly(Standard):
    """Binds its client to the header, and wants the client's name in a request for a device code too."""

    def knows_client(self, path: str, form: Form, *, has_header: bool) -> bool:
        return has_header and (path == "/token" or "client_id" in form)


class Dex(Standard):
    unknown_token, deleted_person = ("invalid_request", 400), ("invalid_request", 500)

    def knows_client(self, path: str, form: Form, *, has_header: bool) -> bool:
        return form.get("client_secret") == SECRET or (has_header and path == "/token")

    def new_refresh_token(self, subject: str) -> str:
        self.refresh_tokens = {token: owner for token, owner in self.refresh_tokens.items() if owner != subject}
        return super().new_refresh_token(subject)


class Okta(Standard):
    def knows_client(self, path: str, form: Form, *, has_header: bool) -> bool:
        return has_header and "client_id" not in form


class Entra(Standard):
    def offers(self) -> Obj:
        return {"scopes_supported": ["email", "offline_access"], "cloud_instance_name": "microsoftonline.com"}

    def visit(self, query: Form) -> None:
        assert query.get("prompt") != "consent", "only an administrator may consent"
        super().visit(query)

    def gives_refresh_token(self) -> bool:
        return "offline_access" in self.page_query["scope"]


class Google(Standard):
    page_field, pending_status = "verification_url", 428

    def offers(self) -> Obj:
        return super().offers() | {"scopes_supported": ["email"]}

    def gives_refresh_token(self) -> bool:
        return super().gives_refresh_token() and self.page_query.get("access_type") == "offline"
