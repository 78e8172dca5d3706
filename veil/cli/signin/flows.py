"""Leads a person through the provider's sign-in: in this machine's browser, or with a code on another machine."""

import sys
import threading
import time
import webbrowser
from collections.abc import Callable, Mapping
from typing import TypeVar

import click
import msgspec

from veil.base.output.printable import printable
from veil.client import sign_in
from veil.client.blocking import BlockingClient
from veil.client.callback import BrowserCallback
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import Call
from veil.client.sign_in import BrowserWish, SignInOffer, SignInProof, SignInResult
from veil.errors import DeadlineExceeded, Unavailable, VeilError, WireInvalid

SLOWER_S = 5
"""How much longer the pause gets after each slow_down. Source: RFC 8628, section 3.5."""

T = TypeVar("T")


def has_browser(environment: Mapping[str, str], platform: str = sys.platform) -> bool:
    """True if a browser that opens here is one that the user sees."""
    has_screen = platform != "linux" or any(environment.get(name) for name in ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER"))
    return has_screen and not environment.get("SSH_CONNECTION")


def by_browser(node: KubeConfig, port: int) -> SignInResult:
    """Returns the session of the person who signs in at the page that this opens."""
    with BrowserCallback(port) as callback:
        offer = _post(node, sign_in.BROWSER, BrowserWish(callback.address), SignInOffer)
        click.echo(f"Sign in with your browser. If none opens, go to\n  {offer.url}", err=True)
        threading.Thread(target=webbrowser.open, args=(offer.url,), daemon=True).start()  # some return when the browser ends
        proof = SignInProof(offer.verifier, callback.code(offer.state), callback.address)
    return _post(node, sign_in.SESSION, proof, SignInResult)


def by_device_code(node: KubeConfig, sleep: Callable[[float], None] = time.sleep) -> SignInResult:
    """Returns the session of the person who confirms the printed code."""
    offer = _post(node, sign_in.DEVICE, {}, SignInOffer)
    click.echo(f"Confirm the code {printable(offer.user_code)} in any browser, at\n  {offer.url}", err=True)
    pause_s = max(1, offer.interval_seconds)
    left_s = offer.expires_seconds
    outage: VeilError | None = None
    while (left_s := left_s - pause_s) > 0:
        sleep(pause_s)
        try:
            result = _post(node, sign_in.SESSION, SignInProof(offer.verifier, device_code=offer.device_code), SignInResult)
            outage = None
        except Unavailable as error:
            result = SignInResult(waiting=sign_in.SLOW_DOWN)
            outage = error
        if not result.waiting:
            return result
        if result.waiting == sign_in.SLOW_DOWN:
            pause_s += SLOWER_S
    raise outage or DeadlineExceeded("the code has expired", hint="run `veil login` again")


def _post(node: KubeConfig, path: str, body: object, kind: type[T]) -> T:
    """Posts ``body`` on a new connection, because a person takes longer to sign in than the node keeps one open."""
    with BlockingClient(node) as client:
        answer = client.send(Call(method="POST", path=path, body=msgspec.json.encode(body)))
    try:
        return msgspec.convert(answer, kind)
    except msgspec.ValidationError as error:
        raise WireInvalid(f"{node.server} answers unlike a node: {error}", hint="check the address") from error
