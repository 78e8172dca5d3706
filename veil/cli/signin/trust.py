"""Decides which certificate authority `veil login` believes for a node."""

import re
import sys

import click

from veil.client import sign_in
from veil.client.authorities import claimed_authority, fingerprint_of
from veil.client.blocking import BlockingClient
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import Call
from veil.errors import ConfigInvalid, Untrusted

_ASK_OPERATOR = "ask the node's operator for the line that `veil login --share` prints"


def trusted_authority(server: str, fingerprint: str, known: KubeConfig | None) -> str:
    """Returns the authority in PEM; empty for those of the machine. Raises Untrusted.

    The first of these decides: ``fingerprint``, the ``known`` entry of the kubeconfig, the machine's authorities, the user.
    """
    digits = fingerprint.lower().removeprefix("sha256:").replace(":", "")
    if fingerprint and not re.fullmatch(r"[0-9a-f]{64}", digits):
        raise ConfigInvalid(f"--fingerprint: {fingerprint!r} is not sha256: and 64 hexadecimal digits", hint=_ASK_OPERATOR)
    claimed_pem = claimed_authority(server)
    if fingerprint:
        if fingerprint_of(claimed_pem) != f"sha256:{digits}":
            raise Untrusted(f"the certificate authority of {server} has another fingerprint", hint=_ASK_OPERATOR)
        return claimed_pem
    if known is not None:
        if not _passes(server, known.ca_pem):
            raise Untrusted(f"the certificate of {server} is not by the authority in your kubeconfig", hint=_ASK_OPERATOR)
        return known.ca_pem
    if _passes(server, ""):
        return ""
    question = f"{server} shows the fingerprint\n  {fingerprint_of(claimed_pem)}\nDid its operator give you the same?"
    if not sys.stdin.isatty() or not click.confirm(question, err=True):
        raise Untrusted(f"this machine does not know the certificate authority of {server}", hint=_ASK_OPERATOR)
    return claimed_pem


def _passes(server: str, authority: str) -> bool:
    with BlockingClient(KubeConfig(server=server, ca_pem=authority)) as client:
        try:
            client.send(Call(method="GET", path=sign_in.ABOUT))
        except Untrusted:
            return False
    return True
