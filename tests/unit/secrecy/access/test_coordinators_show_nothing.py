"""A node that has another organisation's Instances shows them to its controllers, and to its users only with a right."""

from pathlib import Path

import pytest

from tests.unit.node.world import OPERATOR
from tests.unit.secrecy.access.api_paths import answers, paths
from tests.unit.secrecy.access.whole_node import OWNER, SPACE, whole_node
from veil.api.access.viewed_store import viewed_store
from veil.cluster.chain.records import Right
from veil.model.store.objects import ObjectStore
from veil.secrecy.access.table import Content

INSTANCES = "/apis/veil.dev/v1alpha1/instances"


@pytest.mark.long(in_ci=True)
async def test_no_path_shows_a_replica_without_the_right_to_view_it(tmp_path: Path) -> None:
    async with whole_node(tmp_path) as whole:
        api, reports, own = whole.node.listeners.api, whole.node.state.reports, tmp_path / "own.sock"
        await api.listen_unix(own)
        await api.listen_controllers(tmp_path / "controllers.sock", lambda obj: True)
        asked = await paths(api, own)
        reports._shows = lambda workload: True  # as on its coordinator
        whole.world.homes(whole.peers["home node"].peer)
        whole.signs[Content.PLACES] += (b'instance="hello', b'"readyReplicas":3')
        for right in (Right.VIEW, Right.WRITE):
            whole.world.write(lambda writer, right=right: writer.put_rights(SPACE, OWNER, OPERATOR, int(right)))
            reports.check_shown()
            reports.refresh_workloads()
            given = await answers(own, asked)
            showing = {path for path, (_, body) in given.items() if Content.PLACES in whole.found(body)}
            if right is Right.VIEW:
                assert {"metrics", "pods", "events", "workloads", "rounds"} <= {path.rpartition("/")[2] for path in showing}
            else:
                assert showing == set()
                assert any(b"okapi-lending" in body for path, (_, body) in given.items() if path.endswith("/pods")), "its guest"
        assert Content.PLACES in whole.found((await answers(tmp_path / "controllers.sock", [INSTANCES]))[INSTANCES][1])


async def test_a_watch_reports_the_end_of_a_right_as_a_deletion_and_nothing_after_it() -> None:
    store, viewed = ObjectStore(None, reserve_rv=lambda count: 1), {"own", "shared"}

    def put(namespace: str, phase: str) -> None:
        store.put({"kind": "Instance", "metadata": {"namespace": namespace, "name": "a"}, "status": {"phase": phase}})

    put("shared", "Pending")
    events = viewed_store(store, viewed.__contains__).watch("Instance", store.resource_version)
    viewed.remove("shared")
    for namespace, phase in (("other", "Running"), ("shared", "Running"), ("shared", "Failed"), ("own", "Creating")):
        put(namespace, phase)
    got = [await anext(events), await anext(events)]
    assert [(event.type, event.object["status"]["phase"]) for event in got] == [("DELETED", "Pending"), ("ADDED", "Creating")]
    store.close()
