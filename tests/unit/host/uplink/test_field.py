"""Who may set the template's field, and who may ask a host for an uplink."""

from pathlib import Path

import pytest

from tests.unit.node.records.home import a_home, deployment
from veil.base.identity import Identity
from veil.base.types import ClusterId, Obj
from veil.errors import Forbidden, ManifestInvalid
from veil.host.agent.plan.network_spec import UPLINK_NETWORKS_MAX, network_of
from veil.host.services.uplink_requests import requested_uplink
from veil.model.wire import compatibility
from veil.model.wire.codec import encode
from veil.model.wire.peers.services import UplinkOpen
from veil.model.wire.signed import sign

UPLINK = {"address": "10.244.0.7", "networks": ["10.244.0.0/16"]}
WRONG = [
    {"uplink": UPLINK, "hostNetwork": True},
    {"uplink": UPLINK, "volumes": [{"name": "rows", "dataset": {"name": "heart"}}]},
    {"uplink": UPLINK | {"address": "::1"}},
    {"uplink": UPLINK | {"networks": ["10.0.0.0/8 }"]}},
    {"uplink": UPLINK | {"networks": ["10.0.0.0/8"] * (UPLINK_NETWORKS_MAX + 1)}},
]


def workload(fields: Obj) -> Obj:
    made = deployment("web")
    made["spec"]["template"]["spec"] |= fields
    return made


@pytest.mark.looptime
async def test_the_home_node_and_the_host_each_refuse_a_wrong_one() -> None:
    async with a_home(compatibility.UPLINKS.since) as home:
        await home.apply(workload({"uplink": UPLINK}))
        for wrong in map(workload, WRONG):
            with pytest.raises(ManifestInvalid, match="uplink"):
                await home.apply(wrong)
            with pytest.raises(ValueError, match=r"uplink|octets|netmask"):
                network_of(wrong["spec"]["template"]["spec"], Path("home"), "default", ["web"])


@pytest.mark.looptime
async def test_it_waits_for_the_least_version() -> None:
    async with a_home(compatibility.JOINT_EPOCHS.since) as home:
        with pytest.raises(ManifestInvalid, match="do not know uplink"):
            await home.apply(workload({"uplink": UPLINK}))


@pytest.mark.parametrize("wrong", [{"members": ()}, {"me": bytes(32)}, {"now_s": 2000}])
def test_a_request_counts_from_a_member_for_this_node_and_now(wrong: Obj) -> None:
    home, cluster, host = Identity.generate(), ClusterId(bytes(32)), b"h" * 32
    data = encode(sign(home, cluster, UplinkOpen(to=host, at_s=1000, object_id=bytes(32), generation=1, replica=0)))
    known = {"cluster": cluster, "me": host, "now_s": 1000, "members": [home.peer_id]}
    assert requested_uplink(data, **known) == (home.peer_id, (bytes(32), 1, 0))
    with pytest.raises(Forbidden):
        requested_uplink(data, **known | wrong)
