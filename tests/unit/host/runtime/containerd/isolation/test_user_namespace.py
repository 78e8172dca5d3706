"""Which containers have a user namespace, and what their specification says then."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from veil.host.runtime.containerd.isolation.user_namespace import root_outside, suits, with_user_namespace
from veil.host.runtime.containerd.spec import User, runtime_spec
from veil.host.runtime.devices import DeviceNode, Devices, DriverMount
from veil.host.runtime.machine.userns import FIRST, IDS, LOW_IDS, id_outside
from veil.host.runtime.ports import ContainerSpec, Mount

PLAIN = ContainerSpec(id="a", image="i", command=("run",), stdout=Path("/o"), stderr=Path("/e"))
HOME = Path("/run/here")


def build(**changes: Any) -> dict[str, Any]:
    return with_user_namespace(runtime_spec(replace(PLAIN, **changes), {}, User(), "/c/a"), HOME)


@pytest.mark.parametrize("user", [User(), User(IDS - 1, 0), User(1, LOW_IDS), User(1000, 0, (IDS - 1,))])
@pytest.mark.parametrize("network", ["none", "/proc/0/ns/net"])
def test_neither_an_id_nor_a_network_that_has_ended_leads_out(user: User, network: str) -> None:
    assert suits(replace(PLAIN, guest=True, network=network), user)


def test_low_ids_stay_where_they_were_released_and_high_ones_are_above_all_users() -> None:
    assert (id_outside(0), id_outside(2**20 - 1)) == (2**30, 2**30 + 2**20 - 1)
    assert 2**31 < id_outside(2**20) < id_outside(2**31 - 1) == 2**32 - 2


def test_the_machines_own_network_is_for_its_root() -> None:
    assert not suits(replace(PLAIN, network="host"), User())


def test_bound_files_and_devices_come_from_the_containers_own_directory() -> None:
    node, library = DeviceNode(path="/dev/a", source="/dev/a", major=1, minor=3), DriverMount(source="/lib/a", destination="/a")
    devices = Devices(nodes=(node,), mounts=(library,))
    spec = replace(PLAIN, mounts=(Mount(source=Path("/data"), destination="/v"),), devices=devices)
    made = with_user_namespace(runtime_spec(spec, {}, User(), "/c/a"), Path("/run/here"), devices)
    bound = {one["destination"]: one["source"] for one in made["mounts"] if one["type"] == "bind"}
    assert bound == {"/v": "/run/here/0", "/a": "/run/here/driver-0", "/dev/a": "/run/here/node-0"}
    assert made["linux"]["devices"] == [], "a user namespace makes no device nodes"


def test_a_shared_network_brings_its_user_namespace() -> None:
    assert {"type": "user"} in build()["linux"]["namespaces"]
    assert {"type": "user", "path": "/run/here/owner"} in build(network="/run/netns/a")["linux"]["namespaces"]


def test_who_root_is() -> None:
    assert root_outside(build()) == FIRST
    assert root_outside(runtime_spec(PLAIN, {}, User(), "/c/a")) == 0
