"""Certificates of sites from an issuer that has good and bad days, and what the Ingress says of them."""

import asyncio
import itertools
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import pytest
from msgspec import structs

from tests.doubles.clocks import LoopClock
from tests.unit.features.web_sites.node.ingresses import OBJECTS, a_certificate, an_ingress
from tests.unit.node.world import World
from veil.base.types import Obj, PeerId
from veil.errors import Refused
from veil.features.web_sites.node.certificates import AGAIN_S, SETTLED_S, AcmeIssuer, SiteCertificates
from veil.features.web_sites.node.directory import SiteDirectory, SiteHost
from veil.features.web_sites.node.issuing import Issued, Order
from veil.features.web_sites.node.planning import ACCOUNT
from veil.host.services import proxy
from veil.host.services.state import STATE, StateFile
from veil.host.services.supervisor import CarrierSupervisor
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted

pytestmark = pytest.mark.looptime

DAY_S = 86400.0
ME = PeerId(b"m" * 32)


class Home:
    """A home node of shop, with one Ingress that wants a certificate."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.clock, self.store = directory, LoopClock(), World().store
        self.running = CarrierSupervisor(directory, address="10.88.0.1", listen="0.0.0.0:0", cgroup="")
        self.orders: list[Order] = []
        self.notes: list[str] = []
        self.refuses = ""
        self.is_mine = self.is_quick = True
        self.entrances = [ME]
        self.certificates = self.by("https://ca.test/directory")
        self._put({**an_ingress("a", "a.test", issuer="acme", tls=[{"secretName": "tls"}])})
        self._put({**OBJECTS["Service", "shop", "web"], "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}})

    def _put(self, obj: Obj) -> None:
        self.store.put({"apiVersion": "veil.dev/v1alpha1", **obj})

    def by(self, address: str) -> SiteCertificates:
        """``address``: the issuer's."""
        return SiteCertificates(
            store=FeatureStore(self.store),
            find_secret=partial(self.store.find, "Secret"),
            write_secret=self._write,
            acts=lambda namespace: self.is_mine,
            sites=lambda: self.running.sites,
            clock=self.clock,
            issuer=AcmeIssuer(address),
            issue=self._issue,
        )

    async def _write(self, wanted: Admitted, live: Obj | None) -> Obj:
        metadata = {"name": wanted.parts.name, "namespace": wanted.parts.namespace}
        return self.store.put(
            {"apiVersion": "veil.dev/v1alpha1", "kind": wanted.parts.kind, "metadata": metadata, "spec": wanted.spec}
        )

    async def _issue(self, order: Order) -> Issued:
        if not order.names:
            return Issued(account="{}", thumbprint="thumb")
        self.orders.append(order)
        if self.refuses:
            raise Refused(self.refuses)
        chain, key = a_certificate(*order.names, begin=datetime.fromtimestamp(self.clock.now_s(), UTC))
        return Issued(chain=chain, key=key)

    def serve(self) -> None:
        """As the process does within seconds."""
        state = StateFile(self.directory / STATE).read()
        proxy.write_status(
            self.directory, structs.replace(proxy.read_status(self.directory), serves=proxy.mark(state.sites, state.certificates))
        )

    async def later(self, seconds: float) -> str:
        """What the Ingress says then, and why."""
        await asyncio.sleep(seconds)
        sites = SiteDirectory(
            SiteHost(peer=ME, name="home", ports=(80, 443), addresses=lambda: ["192.0.2.1", "home.test"], certificate=lambda: ""),
            store=FeatureStore(self.store),
            find_secret=partial(self.store.find, "Secret"),
            carrier=self.running,
            entrances=lambda namespace: self.entrances,
            certificates=self.certificates,
            clock=self.clock,
            note=lambda of, reason, message, node, *, usual: self.notes.append(reason),
        )
        for _ in range(2):
            await self.certificates.sync()
            await sites.sync()
            if self.is_quick:
                self.serve()
                await sites.sync()
        conditions = self.store.get("Ingress", "shop", "a")["status"].get("conditions", [{"reason": ""}])
        return str(conditions[0]["reason"])


@pytest.fixture
def home(tmp_path: Path) -> Home:
    made = Home(tmp_path)
    proxy.write_status(tmp_path, proxy.ProxyStatus((80, 443)))
    return made


async def test_the_carrier_is_told_of_the_same_sites_once(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    opened = Mock(wraps=home.running.open)
    monkeypatch.setattr(home.running, "open", opened)
    await home.later(0)
    told = [call.args for call in opened.call_args_list]
    assert told
    assert all(earlier != later for earlier, later in itertools.pairwise(told))


async def test_a_certificate_comes_and_is_renewed(home: Home) -> None:
    assert await home.later(0) == "CertificateMissing"
    assert home.running.sites[0].thumbprint == "thumb"
    assert not home.orders, "other home nodes do not know the new name yet"
    assert await home.later(SETTLED_S) == "Served"
    assert [(order.names, order.account, order.directory) for order in home.orders] == [
        (("a.test",), "{}", "https://ca.test/directory")
    ]
    assert home.notes == ["CertificateMissing", "Served"]
    status = home.store.get("Ingress", "shop", "a")["status"]
    assert status["loadBalancer"] == {"ingress": [{"ip": "192.0.2.1"}, {"hostname": "home.test"}]}
    before = home.store.get("Secret", "shop", "tls")["spec"]
    assert before["type"] == "kubernetes.io/tls"
    await home.later(59 * DAY_S)
    assert len(home.orders) == 1
    await home.later(2 * DAY_S)
    assert len(home.orders) == 2
    assert home.store.get("Secret", "shop", "tls")["spec"] != before


async def test_a_refusal_is_told_and_not_repeated_soon(home: Home) -> None:
    home.refuses = "a.test leads elsewhere"
    await home.later(0)
    assert await home.later(SETTLED_S) == "IssuerRefused"
    assert "a.test leads elsewhere" in home.store.get("Ingress", "shop", "a")["status"]["conditions"][0]["message"]
    await home.later(AGAIN_S / 2)
    assert len(home.orders) == 1
    await home.later(AGAIN_S / 2)
    assert len(home.orders) == 2
    await home.later(AGAIN_S)
    assert len(home.orders) == 2, "twice as long"
    home.refuses = ""
    assert await home.later(AGAIN_S) == "Served"


async def test_one_home_node_asks_and_all_can_prove(home: Home) -> None:
    await home.later(0)
    home.is_mine = False
    await home.later(SETTLED_S)
    assert not home.orders
    assert home.running.sites[0].thumbprint == "thumb"


@pytest.mark.parametrize(
    "spec", [{"data": {"password": "eA=="}}, {"data": {"ca.crt": "eA=="}}, {"immutable": True, "data": {"tls.crt": "eA=="}}]
)
async def test_a_secret_with_other_contents_is_not_replaced(home: Home, spec: Obj) -> None:
    home._put({"kind": "Secret", "metadata": {"name": "tls", "namespace": "shop"}, "spec": spec})
    await home.later(0)
    assert await home.later(SETTLED_S) == "CertificateMissing"
    assert (home.orders, home.store.get("Secret", "shop", "tls")["spec"]) == ([], spec)


async def test_a_users_secret_with_the_accounts_name_is_not_replaced(home: Home) -> None:
    spec = {"data": {"password": "eA=="}}
    home._put({"kind": "Secret", "metadata": {"name": ACCOUNT, "namespace": "shop"}, "spec": spec})
    assert await home.later(0) == "IssuerRefused"
    assert home.store.get("Secret", "shop", ACCOUNT)["spec"] == spec


async def test_another_namespace_that_asks_for_the_same_names_delays_nothing(home: Home) -> None:
    rival = an_ingress("b", "a.test", namespace="other", since="2026-06-01T00:00:00Z", issuer="acme", tls=[{"secretName": "t"}])
    home._put(rival)
    for _ in range(3):
        await home.later(SETTLED_S)
    assert len(home.orders) == 1


async def test_without_an_issuer_it_says_so(home: Home) -> None:
    home.certificates = home.by("")
    assert await home.later(0) == "NoIssuer"


async def test_what_the_machine_lacks_is_told_at_the_ingress(home: Home) -> None:
    await home.later(0)
    await home.later(SETTLED_S)
    proxy.write_status(home.directory, proxy.ProxyStatus((80,), "SitePortTaken", "another program has port 443"))
    assert await home.later(0) == "SitePortTaken"
    assert home.store.get("Ingress", "shop", "a")["status"]["loadBalancer"]["ingress"], "it is reached by HTTP"
    proxy.write_status(home.directory, proxy.ProxyStatus((), "HaproxyMissing", "there is no haproxy on this machine"))
    assert await home.later(0) == "HaproxyMissing"
    assert home.store.get("Ingress", "shop", "a")["status"]["loadBalancer"] == {}


async def test_a_namespace_without_a_home_of_its_owner_is_served_by_nobody(home: Home) -> None:
    home.entrances = []
    assert await home.later(0) == "NoEntrance"
    home.entrances = [PeerId(b"o" * 32)]
    assert await home.later(0) == "", "another node has the word"
    assert not home.running.sites


async def test_it_is_served_once_the_new_rules_are_in_force(home: Home) -> None:
    home.is_quick = False
    await home.later(0)
    assert await home.later(SETTLED_S) == "CertificateMissing", "the certificate is there, and nobody shows it to clients yet"
    home.serve()
    assert await home.later(0) == "Served"
