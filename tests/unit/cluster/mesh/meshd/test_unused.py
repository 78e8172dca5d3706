"""Stand-ins for what is left out of libp2p: good for what an import does with them, and for nothing else."""

import subprocess
import sys
from contextlib import suppress
from importlib import import_module

import pytest
from dns.resolver import BaseResolver, NoResolverConfiguration
from multiaddr.resolvers.dns import DNSResolver

from veil.cluster.mesh.meshd.unused import MDNS, UNUSED, left_out, resolve_nothing


def test_what_is_left_out_can_be_named_but_not_used() -> None:
    with left_out(("nowhere",)):
        deep = import_module("nowhere.deep.inside")
        assert import_module("nowhere.deep").inside is deep
    assert issubclass(type("Derived", (deep.Base,), {}), deep.Base)
    with suppress(deep.Error, KeyError):
        raise KeyError
    with pytest.raises(NotImplementedError, match=r"nowhere\.deep\.inside\.Client"):
        deep.Client("an argument", a_name="another")
    assert not hasattr(deep, "__version__")


def test_the_names_are_free_afterwards_and_the_rest_is_real() -> None:
    with left_out(("nowhere",)):
        import_module("nowhere")
        assert import_module("json").dumps(1) == "1"
        with pytest.raises(ImportError):
            import_module("nowhere_else")
    assert "nowhere" not in sys.modules
    with pytest.raises(ImportError):
        import_module("nowhere")


def test_what_is_there_already_stays() -> None:
    real = import_module("json")
    with left_out(("json",)):
        assert import_module("json") is real
    assert sys.modules["json"] is real


def test_a_machine_that_names_no_server_has_a_resolver(monkeypatch: pytest.MonkeyPatch) -> None:
    """libp2p makes one while it is imported."""

    def fail(self: BaseResolver, file: str) -> None:
        raise NoResolverConfiguration

    monkeypatch.setattr(BaseResolver, "read_resolv_conf", fail)
    monkeypatch.setattr(DNSResolver, "__init__", DNSResolver.__init__)
    with pytest.raises(NoResolverConfiguration):
        DNSResolver()
    resolve_nothing()
    assert DNSResolver()


def test_mdns_is_no_part_of_what_is_always_left_out() -> None:
    assert MDNS not in UNUSED


@pytest.mark.long(in_ci=True)
def test_the_daemon_is_imported_without_what_is_left_out() -> None:
    code = """
import sys, trio
from veil.cluster.mesh.meshd.__main__ import MDNS, UNUSED, left_out, resolve_nothing
with left_out((*UNUSED, MDNS)):
    resolve_nothing()
    import veil.cluster.mesh.meshd.daemon
print(sorted({"dns", "aioquic", "OpenSSL", "cryptography.x509", "libp2p.kad_dht"} & sys.modules.keys()))
from multiaddr import Multiaddr
try:
    trio.run(Multiaddr("/dns4/node.invalid/tcp/1").resolve)
except Exception as error:
    print(type(error).__name__)
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["[]", "ResolutionError"]
