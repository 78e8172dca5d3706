"""The process that carries connections keeps a site's limit, whatever the owner's home node says."""

import dns.message
import dns.rcode

from veil.base.types import Generation, ReplicaKey
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.policies import ConnectionSource
from veil.host.services.state import CarrierState, Replica, ServedInstance, Service, ServiceBackend, SiteLimit
from veil.model.wire.objects import object_id

KEY = ReplicaKey(object_id("shop", "study"), Generation(1), 0)


def study(reach: SiteLimit | None) -> ServedInstance:
    return ServedInstance(address="10.0.0.2", namespace="shop", names=("s", "study"), own=True, instance=KEY.text, reach=reach)


def lookups(reach: SiteLimit | None, *behind: str) -> Lookups:
    ready = (Replica(b"p", 1, 0),)
    backends = tuple(
        ServiceBackend(name="collector", object_id=object_id("shop", one), targets=(), ready=ready) for one in behind
    )
    service = Service(namespace="shop", name="collector", ports=(), workloads=backends)
    return Lookups(CarrierState(served=(study(reach),), services=(service,), addresses={"shop/collector": "10.1.0.1"}))


def test_a_service_leads_only_to_the_named_workload() -> None:
    reach = SiteLimit(("collector",))
    goal = lookups(reach, "collector", "sink").goal(study(reach), "10.1.0.1", 80)
    assert goal is not None
    assert [one.key.object_id for one in goal.targets(80)] == [object_id("shop", "collector")]
    assert lookups(reach, "sink").goal(study(reach), "10.1.0.1", 53, "UDP") is None
    assert lookups(SiteLimit(), "collector").goal(study(SiteLimit()), "10.1.0.1", 80) is None


def test_only_named_workloads_come_in_and_only_with_permission() -> None:
    collector, both_ways = ConnectionSource("collector"), SiteLimit(("collector",), incoming=True)
    assert lookups(both_ways).here(KEY, 80, "TCP", collector)
    assert not lookups(SiteLimit(("collector",))).here(KEY, 80, "TCP", collector)
    for other in (ConnectionSource("sink"), ConnectionSource("collector", "192.0.2.1"), ConnectionSource()):
        assert not lookups(both_ways).here(KEY, 80, "TCP", other)


def test_no_question_for_a_name_leaves_the_node() -> None:
    question = dns.message.make_query("patient-7.example.org", "A")
    assert lookups(None).names.answer(question, "10.0.0.2") is None
    answer = lookups(SiteLimit(("collector",))).names.answer(question, "10.0.0.2")
    assert answer is not None
    assert answer.rcode() == dns.rcode.REFUSED
