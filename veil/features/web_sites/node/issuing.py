"""This child process gets one certificate from a server that speaks ACME, by an Order on standard input.

It is a process of its own: what it loads is needed some minutes in a year, and it can be ended while it waits for the server. The
server proves the names by asking for them at port 80 (http-01). Any node that serves the sites answers that by the thumbprint of
the account's key, so nothing has to be brought there first. Source: RFC 8555, 8.1 and 8.3.
"""

import asyncio
import base64
import os
import sys
from functools import partial
from typing import Any

import msgspec

from veil.base.outbound.proxies import for_libraries
from veil.base.outbound.trust import trusting
from veil.base.processes import subprocesses
from veil.base.processes.child import OUTSIDE, environment
from veil.errors import Refused, RequestFailed

DEADLINE_S = 180.0
AGENT = "veil"


class Order(msgspec.Struct, frozen=True, kw_only=True):
    """Asks for a certificate.

    ``account`` is the account's key, as JSON (RFC 7517); with no ``names`` a new account is made, and no server is asked.
    """

    account: str = ""
    names: tuple[str, ...] = ()
    directory: str = ""
    authorities: str = ""
    """A file with the certificate authorities of the server; empty for those of the machine."""


class Issued(msgspec.Struct, frozen=True, kw_only=True):
    """Holds ``chain`` and ``key`` in PEM, or the new account with its thumbprint."""

    chain: str = ""
    key: str = ""
    account: str = ""
    thumbprint: str = ""
    refused: str = ""


async def issue(order: Order) -> Issued:
    """Carries out ``order`` in a process that ends when its caller stops waiting. Raises Refused with what the server says."""
    try:
        variables = for_libraries(environment(*OUTSIDE))
    except RequestFailed as error:
        raise Refused(error.message, hint=error.hint) from error
    process = await subprocesses.start(
        *(sys.executable, "-m", "veil.features.web_sites.node.issuing"),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        env=variables | ({"REQUESTS_CA_BUNDLE": order.authorities} if order.authorities else {}),
    )
    try:
        output, _ = await subprocesses.finish(process, msgspec.json.encode(order), deadline_s=DEADLINE_S)
    except TimeoutError as error:
        raise Refused(f"{order.directory} did not complete the order in time") from error
    if process.returncode:
        raise Refused(f"the process that requests certificates ended with {process.returncode}", hint="see the node's log")
    issued = msgspec.json.decode(output, type=Issued)
    if issued.refused:
        raise Refused(issued.refused)
    return issued


def _new_account() -> Issued:
    from cryptography.hazmat.primitives.asymmetric import ec
    from josepy.jwk import JWKEC

    key = JWKEC(key=ec.generate_private_key(ec.SECP256R1()))
    return Issued(account=key.json_dumps(), thumbprint=base64.urlsafe_b64encode(key.thumbprint()).decode().rstrip("="))


def _trust(adapter: Any) -> None:
    """Gives an adapter of requests Veil's TLS context, also for the ways through a proxy."""
    bundle = os.environ.get("REQUESTS_CA_BUNDLE") or None
    context = trusting(capath=bundle) if bundle and os.path.isdir(bundle) else trusting(cafile=bundle)
    adapter.poolmanager.connection_pool_kw["ssl_context"] = context
    adapter.proxy_manager_for = partial(adapter.proxy_manager_for, ssl_context=context, proxy_ssl_context=context)


def _request_certificate(order: Order) -> Issued:
    """Orders a certificate from the server. Raises the errors of the acme library."""
    from acme import challenges, client, crypto_util, errors, messages
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
    from josepy.jwa import ES256
    from josepy.jwk import JWK

    account = JWK.json_loads(order.account)
    net = client.ClientNetwork(account, alg=ES256, user_agent=AGENT)
    _trust(net.session.get_adapter("https://"))
    server = client.ClientV2(client.ClientV2.get_directory(order.directory, net), net)
    try:
        server.new_account(messages.NewRegistration.from_data(terms_of_service_agreed=True))
    except errors.ConflictError as conflict:
        net.account = messages.RegistrationResource(uri=conflict.location, body=messages.Registration())
    key = ec.generate_private_key(ec.SECP256R1()).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    acme_order = server.new_order(crypto_util.make_csr(key, list(order.names)))
    for authorization in acme_order.authorizations:
        if authorization.body.status != messages.STATUS_VALID:
            http_challenge = next(
                challenge for challenge in authorization.body.challenges if isinstance(challenge.chall, challenges.HTTP01)
            )
            server.answer_challenge(http_challenge, http_challenge.response(account))
    return Issued(chain=server.poll_and_finalize(acme_order).fullchain_pem, key=key.decode())


def _describe_error(error: Exception) -> str:
    """Returns the server's reasons for the failed challenges, or else the error's own text."""
    failed = [
        challenge
        for authorization in getattr(error, "failed_authzrs", ())
        for challenge in authorization.body.challenges
        if challenge.error
    ]
    return "; ".join(str(challenge.error) for challenge in failed) or f"{type(error).__name__}: {error}"


def main() -> None:
    order = msgspec.json.decode(sys.stdin.buffer.read(), type=Order)
    try:
        issued = _request_certificate(order) if order.names else _new_account()
    except Exception as error:  # noqa: BLE001 - of a server and two libraries: said to the parent
        issued = Issued(refused=_describe_error(error)[:1000])
    sys.stdout.buffer.write(msgspec.json.encode(issued))


if __name__ == "__main__":
    main()
