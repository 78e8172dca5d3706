"""Tells a user who hands out the API's address that other machines cannot reach it, and how they can."""

from ipaddress import ip_address
from urllib.parse import urlsplit

import click

_OPEN = "set VEIL_API_LISTEN=0.0.0.0:6443 in the node's node.env, restart the node, and run this command again"


def note_if_local(server: str, subject: str = "this kubeconfig") -> None:
    """Prints a note on standard error if ``server`` is a socket or a loopback address."""
    url = urlsplit(server)
    if url.scheme == "unix":
        click.echo(f"note: {subject} works only on this machine, because it names a socket", err=True)
    elif _is_loopback(url.hostname or ""):
        address = url.netloc if url.port else f"{url.netloc}:443"
        click.echo(f"note: {subject} works only on this machine, because it names {url.hostname}", err=True)
        click.echo(f"  on a laptop, keep this running: ssh -N -L {address}:{address} USER@THIS_MACHINE", err=True)
        click.echo(f"  for colleagues: {_OPEN}", err=True)


def _is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
