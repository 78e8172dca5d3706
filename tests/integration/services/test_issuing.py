"""A certificate from a real ACME server (pebble, Let's Encrypt's own for tests), which asks for the name at a real haproxy."""

import json
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.doubles.ports import free_port
from tests.integration.services.site_machine import Machine, a_certificate
from tests.waiting import blocking_until
from veil.errors import Refused
from veil.features.web_sites.node.certified import names_in
from veil.features.web_sites.node.issuing import Order, issue
from veil.host.services.state import Certificate

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(os.geteuid() != 0, reason="haproxy's worker gives up root's rights"),
    pytest.mark.skipif(shutil.which("pebble") is None, reason="apt-get install pebble"),
    pytest.mark.skipif(shutil.which("haproxy", path="/usr/sbin:/usr/bin") is None, reason="apt-get install haproxy"),
]


def until_open(port: int) -> None:
    blocking_until(
        lambda: socket.create_connection(("localhost", port), 5), every_s=0.05, despite=(ConnectionRefusedError,)
    ).close()


@pytest.fixture
def issuer(machine: Machine, tmp_path: Path) -> Iterator[Order]:
    """What an order for it has. Every name leads to this machine."""
    port, names = free_port(), free_port()
    pem = a_certificate("localhost")
    certificate, key = tmp_path / "ca.crt", tmp_path / "ca.key"
    at = pem.index("-----BEGIN PRIVATE")
    certificate.write_text(pem[:at])
    key.write_text(pem[at:])
    settings = {
        "listenAddress": f"127.0.0.1:{port}",
        "managementListenAddress": f"127.0.0.1:{free_port()}",
        "certificate": str(certificate),
        "privateKey": str(key),
        "httpPort": machine.http,
        "tlsPort": machine.https,
    }
    (tmp_path / "pebble.json").write_text(json.dumps({"pebble": settings}))
    nothing = [word for door in ("http01", "https01", "tlsalpn01") for word in (f"-{door}", "")]
    resolver = ["pebble-challtestsrv", "-dns01", f"127.0.0.1:{names}", "-management", f"127.0.0.1:{free_port()}", *nothing]
    server = ["pebble", "-config", str(tmp_path / "pebble.json"), "-dnsserver", f"127.0.0.1:{names}"]
    with ExitStack() as stack, (tmp_path / "pebble.log").open("wb") as output:
        for command in (resolver, server):
            environment = {**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}
            process = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=output, env=environment))
            stack.callback(process.kill)
        until_open(port)
        yield Order(directory=f"https://localhost:{port}/dir", authorities=str(certificate))


async def test_an_issuer_is_answered_by_whoever_knows_the_account(machine: Machine, issuer: Order) -> None:
    account = await issue(Order())
    names = ("a.test", "www.a.test")
    sites = [machine.site(name, thumbprint=account.thumbprint) for name in names]
    await machine.serve(*sites)
    order = Order(account=account.account, names=names, directory=issuer.directory, authorities=issuer.authorities)
    issued = await issue(order)
    assert names_in(issued.chain) == {*names}
    proxy_status = await machine.serve(*sites, certificates=(Certificate(names, issued.chain + issued.key),))
    assert (proxy_status.ports, proxy_status.reason) == ((machine.http, machine.https), "")
    assert (await issue(order)).chain != issued.chain, "it is renewed with the same account"

    await machine.serve(machine.site("a.test", thumbprint="another"))
    with pytest.raises(Refused, match=r"unauthorized|did not match|incorrect"):
        await issue(
            Order(
                account=(await issue(Order())).account,
                names=("a.test",),
                directory=issuer.directory,
                authorities=issuer.authorities,
            )
        )
