"""Programs that compute, or that size themselves by their machine, run as guests."""

import json

from tests.e2e.cluster.dev_cluster import PATIENCE
from tests.guests.tenant import Tenant

MIB = 2**20


def test_a_jvm_sizes_itself_by_its_limits(tenant: Tenant) -> None:
    tenant.apply("jvm")
    processors, heap_mib, threads = map(int, tenant.log_at_the_end("jvm").split())
    assert (processors, threads) == (1, 200)
    assert 110 <= heap_mib <= 128, "a quarter of 512 MiB"


def test_open_mpi_is_quiet_with_large_messages(tenant: Tenant) -> None:
    tenant.apply("mpi")
    assert tenant.log_at_the_end("mpi") == "received 400000 bytes\n"


def test_tools_read_the_containers_own_figures_and_ping_starts(tenant: Tenant) -> None:
    tenant.apply("figures")
    seen = json.loads(tenant.log_at_the_end("figures"))
    assert (seen["hwloc"], seen["psutil"], seen["ping"]) == (256 * MIB, 256 * MIB, 0)
    assert min(seen["busy"]) > 0
    assert seen["age_s"] >= 0


def test_a_request_is_not_a_limit(tenant: Tenant) -> None:
    tenant.apply("above-request")
    assert tenant.log_at_the_end("above-request") == f"{100 * MIB}\n"


def test_a_job_with_a_wrong_command_fails(tenant: Tenant) -> None:
    tenant.apply("wrong-command")
    tenant.cluster.veil("wait", "--for=condition=Failed", "job/wrong-command", "--timeout", PATIENCE)
    (pod,) = (pod for pod in tenant.cluster.get("pods") if pod["metadata"]["name"].startswith("wrong-command"))
    end = pod["status"]["containerStatuses"][0]["state"]["terminated"]
    assert (end["reason"], end["exitCode"]) == ("StartError", 128)
