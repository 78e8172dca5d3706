"""`veil convert`: what a compose file says is in the manifests, or in a remark."""

from typing import Any

import pytest
import yaml

from veil.base.types import Obj
from veil.cli.objects.convert import printed
from veil.errors import ManifestInvalid
from veil.model.manifest.compose.convert import Converted, convert
from veil.model.manifest.compose.draft import Found, Program
from veil.model.manifest.compose.values import ports_of, quantity, seconds
from veil.model.manifest.compose.variables import filled
from veil.model.manifest.network.service_faults import fault_of
from veil.model.manifest.network.services import WorkloadPorts, listed
from veil.model.manifest.validation.validate import read

FILES: dict[str, Found] = {
    "./site.conf": b"listen 80;\n",
    "./logo.png": b"\x89PNG\xff",
    "./conf.d": {"a.conf": b"a", "b.conf": b"b"},
    "./password": b"hunter2\n",
    "./large": b"x" * (200 * 1024 + 1),
    "./start.sh": Program(b"#!/bin/sh\n"),
    "web.env": b"# of the shop\nLEVEL=info # as usual\nexport NAME='two words'\n",
}


def of(service: str | Obj, *, top: str = "", **variables: str) -> list[Converted]:
    """One service `web`, in flow or block style."""
    given = yaml.safe_load(service) if isinstance(service, str) else service
    text = yaml.safe_dump({"services": {"web": {"image": "nginx:1", **given}}}) + top
    manifests = convert(text.encode(), "compose.yaml", look=FILES.get, variables=variables)
    read(printed(manifests))
    return manifests


def container(service: str | Obj, **variables: str) -> Obj:
    found: Obj = of(service, **variables)[-1].manifest["spec"]["template"]["spec"]["containers"][0]
    return found


@pytest.mark.parametrize(
    ("service", "field", "value"),
    [
        ("command: nginx -g 'daemon off;'", "args", ["nginx", "-g", "daemon off;"]),
        ("entrypoint: [sh, -c, 'echo $$HOME $$(HOME) $$(date +%s)']", "command", ["sh", "-c", "echo $HOME $$(HOME) $(date +%s)"]),
        ("{entrypoint: '', command: [a, b]}", "command", ["a", "b"]),
        ("{entrypoint: [a], command: b c}", "args", ["b", "c"]),
        ("working_dir: /srv", "workingDir", "/srv"),
        (
            "environment: {A: 1.10, B: true, C: '$X'}",
            "env",
            [{"name": "A", "value": "1.1"}, {"name": "B", "value": "true"}, {"name": "C", "value": "y"}],
        ),
        ("environment: [A=b=c, X]", "env", [{"name": "A", "value": "b=c"}, {"name": "X", "value": "y"}]),
        (
            "{env_file: web.env, environment: [LEVEL=debug]}",
            "env",
            [{"name": "LEVEL", "value": "debug"}, {"name": "NAME", "value": "two words"}],
        ),
        (
            "{ports: ['8080:80', '53:53/udp'], expose: [443]}",
            "ports",
            [{"containerPort": 53, "hostPort": 53, "protocol": "UDP"}, {"containerPort": 80}, {"containerPort": 443}],
        ),
        ("{mem_limit: 512m, cpus: 0.5}", "resources", {"limits": {"memory": "512Mi", "cpu": "0.5"}}),
        (
            "deploy: {resources: {reservations: {devices: [{driver: nvidia, count: 2, capabilities: [gpu]}]}}}",
            "resources",
            {"limits": {"nvidia.com/gpu": 2}},
        ),
        (
            "deploy: {resources: {reservations: {devices: [{driver: amd, capabilities: [gpu]}]}}}",
            "resources",
            {"limits": {"amd.com/gpu": 1}},
        ),
        (
            "{user: '1000:100', cap_drop: [ALL], read_only: true}",
            "securityContext",
            {"runAsUser": 1000, "runAsGroup": 100, "capabilities": {"drop": ["ALL"]}, "readOnlyRootFilesystem": True},
        ),
        (
            "healthcheck: {test: [CMD, curl, localhost], interval: 1m30s, timeout: 500ms, retries: 2}",
            "readinessProbe",
            {"exec": {"command": ["curl", "localhost"]}, "periodSeconds": 90, "timeoutSeconds": 1, "failureThreshold": 2},
        ),
        (
            "healthcheck: {test: pg_isready, start_period: 40s}",
            "readinessProbe",
            {"exec": {"command": ["/bin/sh", "-c", "pg_isready"]}, "periodSeconds": 30, "timeoutSeconds": 30},
        ),
    ],
)
def test_fields_of_a_container(service: str, field: str, value: Any) -> None:
    assert container(service, X="y")[field] == value


@pytest.mark.parametrize(
    ("service", "pod"),
    [
        (
            "extra_hosts: ['db=192.0.2.7', 'mail:192.0.2.7', 'six=[2001:db8::7]']",
            {"hostAliases": [{"ip": "192.0.2.7", "hostnames": ["db", "mail"]}, {"ip": "2001:db8::7", "hostnames": ["six"]}]},
        ),
        (
            "{dns: 192.0.2.8, dns_search: [a.example], dns_opt: ['ndots:2', rotate]}",
            {
                "dnsConfig": {
                    "nameservers": ["192.0.2.8"],
                    "searches": ["a.example"],
                    "options": [{"name": "ndots", "value": "2"}, {"name": "rotate"}],
                }
            },
        ),
        ("{pid: host, ipc: host}", {"hostPID": True, "hostIPC": True}),
    ],
)
def test_fields_of_a_pod(service: str, pod: Obj) -> None:
    spec = of(service)[-1].manifest["spec"]["template"]["spec"]
    assert {name: spec[name] for name in pod} == pod


def test_numbers_of_an_environment_stay_as_they_were_typed() -> None:
    text = b"services: {web: {image: a, environment: {VERSION: 1.10, MODE: 0644}}}"
    (one,) = convert(text, "", look=FILES.get, variables={})
    assert [entry["value"] for entry in one.manifest["spec"]["template"]["spec"]["containers"][0]["env"]] == ["1.10", "0644"]


def test_files_travel_along() -> None:
    files, web = of("volumes: ['./site.conf:/etc/nginx/site.conf', './conf.d:/etc/conf.d:ro', './logo.png:/srv/logo.png']")
    assert files.manifest["data"] == {"site.conf": "listen 80;\n", "a.conf": "a", "b.conf": "b"}
    assert files.manifest["binaryData"] == {"logo.png": "iVBOR/8="}
    mounts = web.manifest["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]
    assert {(one["mountPath"], one["subPath"]) for one in mounts} >= {
        ("/etc/conf.d/b.conf", "b.conf"),
        ("/srv/logo.png", "logo.png"),
    }


def test_a_script_can_still_be_run() -> None:
    web = of("volumes: ['./start.sh:/start.sh:ro', './site.conf:/site.conf:ro']")[-1]
    volumes = web.manifest["spec"]["template"]["spec"]["volumes"]
    assert [one["configMap"].get("defaultMode") for one in volumes] == [0o555, None]
    assert [one["name"] for one in volumes] == [
        one["name"] for one in web.manifest["spec"]["template"]["spec"]["containers"][0]["volumeMounts"]
    ]


@pytest.mark.parametrize(
    ("volumes", "named"),
    [
        ("['/srv/photos:/data']", "folder-srv-photos"),
        ("['/compose/data:/data']", "folder-data"),
        ("['~/data:/data']", "folder-data"),
        ("['/data']", "web-data"),
        ("['./example.com:/srv']", "folder-example-com"),
        ("[{type: volume, source: db, target: /data}]", "db"),
        ("['device:/data']", "folder-srv-x"),
    ],
)
def test_what_a_service_writes_stays(volumes: str, named: str) -> None:
    text = f"""services: {{web: {{image: a, volumes: {volumes}}}}}
volumes: {{device: {{driver_opts: {{type: none, o: bind, device: /srv/x}}}}}}"""
    manifests = convert(text.encode(), "", look=FILES.get, variables={}, folder="/compose")
    read(printed(manifests))
    assert [one.manifest["metadata"]["name"] for one in manifests] == [named, "web"]
    assert manifests[0].manifest["kind"] == "PersistentVolumeClaim"


def test_a_folder_that_another_service_writes_to_is_shared() -> None:
    text = b"services: {a: {image: a, volumes: ['./conf.d:/w']}, b: {image: a, volumes: ['./conf.d:/r:ro']}}"
    claim, writer, reader = convert(text, "", look=FILES.get, variables={})
    name = claim.manifest["metadata"]["name"]
    for one in (writer, reader):
        assert one.manifest["spec"]["template"]["spec"]["volumes"][0]["persistentVolumeClaim"] == {"claimName": name}
    assert reader.manifest["spec"]["template"]["spec"]["containers"][0]["volumeMounts"][0]["readOnly"]


def test_a_published_port_closes_no_other() -> None:
    found = read(printed(of("ports: ['8080:80', '0.0.0.0:8081:81', '127.0.0.1:82:82']")))
    service, workload = found
    assert service["spec"]["type"] == "LoadBalancer"
    assert [(port["port"], port["targetPort"]) for port in service["spec"]["ports"]] == [(8080, 80), (8081, 81)]
    names = {one.name: one for one in listed([workload], [service])}
    assert (names["web"].ports, names["web"].udp_ports) == ((), ()), "any"
    assert names["web-published"].workloads == (WorkloadPorts("web", (80, 81)),)
    assert fault_of(service, [workload]) is None


@pytest.mark.parametrize(
    "service", ["container_name: shop", "{networks: {default: {aliases: [shop, web]}}}", "{links: ['web:shop', 'web']}"]
)
def test_others_find_a_service_by_all_its_names(service: str) -> None:
    found = read(printed(of(service)))
    names = {one.name: one for one in listed(found[1:], found[:1])}
    assert {name: one.workloads for name, one in names.items()} == dict.fromkeys(("shop", "web"), (WorkloadPorts("web", ()),))
    assert names["shop"].ports == (), "any"


@pytest.mark.parametrize(("chosen", "names"), [("", ["web"]), ("debug, x", ["web", "admin"]), ("*", ["web", "admin"])])
def test_a_service_with_a_profile_runs_where_that_is_chosen(chosen: str, names: list[str]) -> None:
    text = b"services: {web: {image: a}, admin: {image: a, profiles: [debug], network_mode: none}}"
    found = convert(text, "", look=FILES.get, variables={"COMPOSE_PROFILES": chosen})
    assert [one.manifest["metadata"]["name"] for one in found] == names
    assert any("admin: left out" in remark for remark in found[0].remarks) == (len(names) == 1)


def test_every_volume_has_its_line_and_every_service_its_errors() -> None:
    text = b"""services:
  a:
    image: a
    volumes:
      - data:/data
      - /srv/x:/x:ro
  b: {image: a, volumes_from: [a]}
"""
    with pytest.raises(ManifestInvalid) as caught:
        convert(text, "", look=FILES.get, variables={})
    assert [error.line for error in caught.value.errors] == [6, 7]


def test_a_hostname_stays() -> None:
    (one,) = read(printed(of("{hostname: rabbit, volumes: ['data:/data']}")))[1:]
    assert one["spec"]["template"]["identity"] == "Number"


def test_what_docker_compose_config_prints() -> None:
    """It writes out what is so anyway, and whole paths."""
    text = b"""name: shop
services:
  web:
    image: a
    command: null
    entrypoint: null
    environment: {PASSWORD: a$$b}
    deploy: {placement: {}, resources: {limits: {memory: "536870912"}}}
    networks: {default: null}
    ports: [{mode: ingress, target: 80, published: "8080", protocol: tcp}]
    volumes:
      - {type: volume, source: data, target: /data, volume: {}}
      - {type: bind, source: /shop/site.conf, target: /site.conf, read_only: true, bind: {create_host_path: true}}
networks: {default: {name: shop_default}}
volumes: {data: {name: shop_data}}
"""
    found = convert(text, "", look=FILES.get, variables={}, folder="/shop")
    read(printed(found))
    assert [one.manifest["kind"] for one in found] == ["PersistentVolumeClaim", "ConfigMap", "Service", "Deployment"]
    (remark,) = found[-1].remarks
    assert remark.startswith("data: 1Gi")


def test_a_remark_has_its_line() -> None:
    (one,) = convert(b"services:\n  web:\n    image: a\n    privileged: true\n    pid: host\n", "", look=FILES.get, variables={})
    assert dict(zip(one.lines, one.remarks, strict=True)).keys() == {4, 5}


def test_a_volume_is_a_claim_and_a_secret_is_one() -> None:
    claim, secret, web = of("{secrets: [pass], volumes: ['db_data:/data']}", top="secrets: {pass: {file: ./password}}\n")
    assert (secret.manifest["kind"], secret.manifest["data"]) == ("Secret", {"pass": "aHVudGVyMgo="})
    assert (claim.manifest["kind"], claim.manifest["metadata"]["name"]) == ("PersistentVolumeClaim", "db-data")
    spec = web.manifest["spec"]
    assert {"name": "db-data", "persistentVolumeClaim": {"claimName": "db-data"}} in spec["template"]["spec"]["volumes"]
    assert (web.manifest["kind"], spec["strategy"]) == ("Deployment", {"type": "Recreate"})
    assert any("db-data: 1Gi" in remark for remark in web.remarks)


def test_services_share_a_volume_also_with_one_that_ends() -> None:
    text = b"""services:
  migrate: {image: a, volumes: ['data:/data']}
  web: {image: a, volumes: ['data:/srv'], depends_on: {migrate: {condition: service_completed_successfully}}}
"""
    manifests = convert(text, "", look=FILES.get, variables={})
    read(printed(manifests))
    assert [one.manifest["kind"] for one in manifests] == ["PersistentVolumeClaim", "Job", "Deployment"]
    volumes = [one.manifest["spec"]["template"]["spec"]["volumes"] for one in manifests[1:]]
    assert volumes[0] == volumes[1]


def test_what_others_wait_for_is_a_job() -> None:
    text = b"services: {migrate: {image: a}, web: {image: a, depends_on: {migrate: {condition: service_completed_successfully}}}}"
    kinds = [one.manifest["kind"] for one in convert(text, "", look=FILES.get, variables={})]
    assert kinds == ["Job", "Deployment"]


@pytest.mark.parametrize(
    ("service", "said"),
    [
        ("privileged: true", "privileged: no container is"),
        ("sysctls: {a: 1}", "sysctls: Veil has no equivalent"),
        ("volumes: ['/var/run/docker.sock:/var/run/docker.sock']", "/var/run/docker.sock: left out"),
        ("volumes: ['./none.conf:/etc/none.conf']", "./none.conf: left out, since it does not exist"),
        ("ports: ['127.0.0.1:80:80']", "80 is closed outside: a node would open it on all addresses"),
        ("ports: [80]", "no port of the machine is named: 80; 8080:80 names one"),
        ("ports: ['53:53/udp']", "other services reach only the ports that this file lists"),
        ("environment: [NOWHERE]", "NOWHERE is not set here"),
        ("environment: {A: '${NOWHERE}'}", "NOWHERE: not set, and empty here"),
        ("extra_hosts: ['host.docker.internal:host-gateway']", "extra_hosts: host.docker.internal left out"),
        ("ipc: shareable", "ipc: Veil has no equivalent of shareable"),
        ("restart: 'no'", "restart: Veil restarts it whenever it ends"),
        ("restart: on-failure:3", "restart: Veil restarts it whenever it ends"),
        ("pid: host", "pid: only on nodes whose operator allows it (VEIL_HOST_PID)"),
        ("build: .", "build: build the image"),
        ("user: www-data", "user: www-data is left out"),
        ("secrets: [outside]", "make the Secret outside"),
        ("container_name: Shop_Web", "other services reach web only by that name, not as Shop_Web"),
        ("deploy: {mode: global}", "write a DaemonSet"),
    ],
)
def test_what_has_no_equal_is_said(service: str, said: str) -> None:
    (one,) = of(service)
    assert said in "\n".join(one.remarks)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("kind: Pod", "services: has to name services"),
        ("services: {web: {image: a, ports: [x]}}", "services.web.ports: 'x' is not a port"),
        ("services: {web: {image: a, healthcheck: [1]}}", "services.web.healthcheck: is not valid in a compose file"),
        ("services: {a: {image: a}, web: {image: a, network_mode: 'service:a'}}", "web would get its own outside access"),
        (
            "services: {web: {image: a, network_mode: 'container:vpn'}}",
            "services.web.network_mode: web would get its own outside access",
        ),
        ("services: {web: {image: a, network_mode: closed}}", "the network closed is not in this file"),
        ("services: {web: {image: a, networks: [closed]}}", "networks: the network closed is not among"),
        ("services: {web: {image: a, volumes: ['/srv/films:/films:ro']}}", "services.web.volumes[0]: /srv/films has no files"),
        ("services: {web: {image: a, volumes: ['./large:/large']}}", "/large is over 200 KiB, and would be missing"),
        ("services: {web: {image: a, volumes: ['$NONE:/data']}}", "services.web.volumes: :/data names no volume"),
        ("services: {web: {image: a, entrypoint: ''}}", "services.web.entrypoint: is empty, and there is no command"),
        ("services: {web: {image: a, env_file: ./logo.png}}", "./logo.png: line 1 sets no variable"),
        ("services: {web: {image: a, volumes_from: [db]}}", "services.web.volumes_from: is not read"),
        ("services: {web: {image: a, volumes: [{type: cluster, source: a, target: /a}]}}", "no volumes of the type cluster"),
        ("services: {web: {image: a, volumes: ['a_b:/a', 'a-b:/b']}}", "a-b and a_b would both be called a-b"),
        (
            "{services: {web: {image: a, volumes: ['a:/a']}}, volumes: {a: {driver_opts: {type: nfs, device: ':/x'}}}}",
            "a: its data is at :/x (nfs)",
        ),
        ("services: {web: {extends: {service: a}}}", "services.web.extends: is not read"),
        ("{include: [a.yaml], services: {web: {image: a}}}", "include: is not read"),
        ("services: {web: {image: '${TAG:?which build}'}}", "services.web.image: the variable TAG has to be set: which build"),
    ],
)
def test_what_is_wrong_is_told_with_its_place(text: str, said: str) -> None:
    with pytest.raises(ManifestInvalid) as caught:
        convert(text.encode(), "compose.yaml", look=FILES.get, variables={})
    assert str(caught.value).startswith("compose.yaml:1: ")
    assert said in str(caught.value)


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("$A-${A}", "1-1"),
        ("$$A", "$A"),
        ("${B:-x}", "x"),
        ("${B-x}", ""),
        ("${C:-${A}}", "1"),
        ("${A:+y}${C+z}", "y"),
        ("$C", ""),
    ],
)
def test_variables(text: str, result: str) -> None:
    assert filled(text, {"A": "1", "B": ""}, set()) == result


def test_small_notations() -> None:
    assert [quantity(one) for one in ("64mb", "1.5g", 1000, "2K")] == ["64Mi", "1536Mi", "1000", "2Ki"]
    assert [seconds(one) for one in ("1h2m", "200ms", "1.5s")] == [3720, 1, 2]
    assert ports_of("3000-3001:4000-4001") == [(4000, 3000, "TCP", ""), (4001, 3001, "TCP", "")]
    assert ports_of("8000-8010:80") == [(80, 8000, "TCP", "")], "any of the range will do"
    assert ports_of("3000-3001/udp") == [(3000, 0, "UDP", ""), (3001, 0, "UDP", "")]
    assert ports_of({"target": 80, "published": "8080", "host_ip": "::1"}) == [(80, 8080, "TCP", "::1")]
    assert ports_of("[::1]:8080:80") == [(80, 8080, "TCP", "::1")]


def test_who_applies_a_compose_file_hears_of_the_way() -> None:
    with pytest.raises(ManifestInvalid, match="`veil convert -f` converts it to manifests") as caught:
        read("services: {web: {image: a}}", "compose.yaml")
    assert len(caught.value.errors) == 1


@pytest.mark.parametrize(
    ("said", "claim"),
    [("{external: true}", "old"), ("{external: 'true', name: shop_db}", "shop-db"), ("{external: {name: db}}", "db")],
)
def test_an_external_volume_gets_no_new_claim(said: str, claim: str) -> None:
    (web,) = of("volumes: ['old:/data']", top=f"volumes: {{old: {said}}}")
    assert web.manifest["spec"]["template"]["spec"]["volumes"] == [{"name": claim, "persistentVolumeClaim": {"claimName": claim}}]
    assert any("is external" in remark and f"PersistentVolumeClaim {claim}" in remark for remark in web.remarks)


def test_a_new_volume_does_not_stand_in_for_an_external_one() -> None:
    with pytest.raises(ManifestInvalid, match="would both be called db"):
        of("volumes: ['old:/a', 'db:/b']", top="volumes: {old: {external: true, name: db}, db: {external: false}}")


def test_volumes_with_one_name_share_a_claim() -> None:
    *claims, _ = of("volumes: ['one:/a', 'two:/b', 'own:/c']", top="volumes: {one: {name: both}, two: {name: both}, own: }")
    assert [claim.manifest["metadata"]["name"] for claim in claims] == ["one", "own"]
