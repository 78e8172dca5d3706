"""Servers from Debian's packages run as guests, started as their official images start them."""

from tests.guests.tenant import Tenant

_SQL = "PGPASSWORD=secret psql -h postgres -U postgres -tAc"


def test_postgresql_sees_its_client_and_keeps_its_data_when_it_turns_non_root(tenant: Tenant) -> None:
    tenant.apply("postgres")
    tenant.roll_out("statefulset/postgres")
    tenant.roll_out("statefulset/psql")
    tenant.until_it_prints(tenant.address_of("psql-0"), "psql-0", f"{_SQL} 'select inet_client_addr()'")
    tenant.run("psql-0", f"""{_SQL} "create table kept as select 'first version' as word" """)
    tenant.run("postgres-0", "mkdir -m 700 /data/archive; echo old > /data/archive/log; chmod 600 /data/archive/log")

    tenant.apply("postgres-non-root")
    tenant.roll_out("statefulset/postgres")
    tenant.until_it_prints("first version", "psql-0", f"{_SQL} 'select word from kept'")
    assert tenant.run("postgres-0", "id -u; echo new >> /data/archive/log; cat /data/archive/log").split() == [
        "999",
        "old",
        "new",
    ]


def test_redis_cluster_forms_across_machines(tenant: Tenant) -> None:
    tenant.apply("redis")
    for name in ("redis-lab", "redis-city"):
        tenant.roll_out(f"statefulset/{name}")
    pods = ("redis-lab-0", "redis-lab-1", "redis-city-0")
    members = [f"{tenant.address_of(pod)}:6379" for pod in pods]
    for member in members:
        tenant.until_it_prints("PONG", pods[0], f"redis-cli -u redis://{member} ping")
    tenant.run(pods[0], f"timeout 60 redis-cli --cluster create {' '.join(members)} --cluster-yes")
    for pod in pods:
        tenant.until_it_prints("cluster_state:ok", pod, "redis-cli cluster info")
    tenant.run(pods[0], "for key in a b c d e f; do redis-cli -c set $key value-$key; done")
    assert tenant.run(pods[2], "for key in a b c d e f; do redis-cli -c get $key; done").split() == [
        f"value-{key}" for key in "abcdef"
    ]
    assert all(int(tenant.run(pod, "redis-cli dbsize")) for pod in pods)


def test_nginx_leads_to_gunicorn_and_node_on_another_machine(tenant: Tenant) -> None:
    tenant.apply("web")
    for name in ("nginx", "backends"):
        tenant.roll_out(f"statefulset/{name}")
    for server in ("gunicorn", "node"):
        tenant.until_it_prints(
            f"{server} sees {tenant.address_of('nginx-0')}", "backends-0", f"curl -s nginx/{server}", "-c", "node"
        )
    assert f"{tenant.address_of('backends-0')} - - " in tenant.cluster.veil("logs", "nginx-0", "-c", "nginx").stdout


def test_a_reloader_notices_a_changed_configuration(tenant: Tenant) -> None:
    tenant.apply("reloader")
    tenant.roll_out("statefulset/reloader")
    tenant.until_it_prints("rule: first", "reloader-0", "curl -s localhost:8080", "-c", "server")
    tenant.apply("reloader-second")
    tenant.until_it_prints("rule: second", "reloader-0", "curl -s localhost:8080", "-c", "server")
