"""One founder has port 443 alone, and two have only a proxy. They are full members all the same (`make test-closed-sites`)."""

import asyncio
import base64
import json
import shutil
import socket
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import permutations

import pytest

from bench.mesh.wires import Wire, wires
from tests.closed_sites.sites import HOST, LOGIN, NAMES, SETTLES_S, Sites, closed_sites, wire_of
from tests.closed_sites.web_servers import run_at, start_web_servers, web_server
from tests.e2e.manual.sessions import Shells
from tests.package.systems import CHECKOUT, OLDER
from tests.proxy.authority import Authority
from tests.slowness import SLOWDOWN
from tests.uses.hospital_database import SERVER, hospital_database
from tests.uses.study import GUIDE, PASSWORD, Patients, for_each_site, write_flower_image
from tests.waiting import until
from veil.base.types import Obj

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(3600)]

REFUSAL_S = 10.0 * SLOWDOWN
SILENCE_S = 1.0
SERVICES = "systemctl show --value --property MainPID veil-chain veil-node"


def test_closed_sites_found_run_the_study_survive_and_update() -> None:
    with wires() as network, closed_sites(network, "abcd") as sites:
        asyncio.run(_found(sites))
        _check_firewalls(sites)
        asyncio.run(_check_reports(sites))
        asyncio.run(_work_across_sites(sites))
        _run_the_study(sites)
        asyncio.run(_restart_the_proxies(sites))
        asyncio.run(_lose_a_closed_site(sites))
        asyncio.run(_lose_the_reachable_site(sites))
        asyncio.run(_update(sites))
        asyncio.run(_end_the_dependence(sites))
        _check_the_proxies_logs(sites)
        _check_that_the_password_is_nowhere(sites)


async def _found(sites: Sites) -> None:
    await sites.found(Authority("unknown"))
    lines = await sites.invite()
    lab = sites.proxies["lab"]
    await _is_refused(sites, "lab", lines, "407", proxy=lab.url.replace("@", "-mistyped@"))
    rules = lab.rules
    lab.rules = replace(rules, hosts={})
    lab.restart()
    await _is_refused(sites, "lab", lines, "403")
    lab.rules = rules
    lab.restart()
    await _is_refused(sites, "city", lines, "503")  # its proxy does not trust clinic's first certificate
    await sites.replace_certificate()
    await sites.join(lines)
    sites.servers["city"].operator.knows(HTTPS_PROXY=sites.proxies["city"].url)  # lab goes on in a new shell


async def _is_refused(sites: Sites, name: str, lines: dict[str, str], answer: str, *, proxy: str = "") -> None:
    began_s = time.monotonic()
    screen = await sites.joins(name, lines[name], proxy=proxy).ends(2)
    took_s = time.monotonic() - began_s
    sites.say(f"the proxy's {answer} has ended `veil join` after {took_s:.1f} s")
    error = screen.partition("error:")[2]
    assert all(word in error for word in (answer, HOST, sites.proxies[name].address)), screen
    assert took_s < REFUSAL_S


def _check_firewalls(sites: Sites) -> None:
    """No member has had another way, and clinic's port 443 is the only one that the proxies reach."""

    def connects(source: Wire, target: Wire, port: int) -> bool:
        with source.inside(), socket.socket() as connection:
            connection.settimeout(SILENCE_S)
            return connection.connect_ex((target.address, port)) == 0

    clinic, lab, city = map(wire_of, sites.servers.values())
    outside = sites.founders.organisations.cluster.small.cable.wire
    assert [port for port in (443, 4001, 4002, 4003, 4004) if connects(outside, clinic, port)] == [443]
    assert not any(connects(*way) for way in ((lab, clinic, 443), (city, clinic, 443), (clinic, lab, 4001), (lab, city, 4001)))


async def _check_reports(sites: Sites) -> None:
    for name, server in sites.servers.items():
        status = await sites.status(name, lambda status: status["dependsOn"] == "clinic", "the cluster depends on clinic")
        assert status["keys"] == {"epoch": 1, "threshold": 2, "members": 3, "parameters": "flooded"}
        assert "while clinic is off, these reach nobody: city, lab" in await server.run("veil status")
        ways = [line for line in (await server.run("veil doctor")).splitlines() if line.startswith("way ")]
        assert [f"tunnel at {HOST}:443, by the proxy" in way for way in ways] == [True] * (name in sites.proxies), ways


async def _work_across_sites(sites: Sites) -> None:
    await sites.founders.types(sites.servers["lab"].operator, "5. Use it").ends()
    lab = sites.servers["lab"]
    instances = json.loads(await lab.run("veil get instances -o json"))["items"]
    nodes = {instance["metadata"]["name"]: instance["status"]["node"] for instance in instances}
    assert sorted(nodes.values()) == sorted(NAMES)
    for instance, node in nodes.items():
        assert await lab.run(f"veil exec {instance} -- sh -c 'echo $VEIL_NODE'") == node
    await lab.run("veil delete workload/hello")

    await start_web_servers(sites)
    await _all_talk(sites, "workloads talk across all sites")
    digest = await run_at(sites, "lab", "head -c 8000000 /dev/urandom > /tmp/large; sha256sum < /tmp/large")
    assert await run_at(sites, "city", "wget -qO- http://at-lab:8080/large | sha256sum") == digest


async def _all_talk(sites: Sites, what: str, names: Sequence[str] = NAMES) -> None:
    """Returns when city reads the log at each site, and enters each workload to fetch the page of each other one."""
    city = sites.servers["city"].operator
    commands = [(f"veil logs workload/at-{site} --tail 1", site) for site in names]
    for client, site in permutations(names, 2):
        commands.append((f"veil exec workload/at-{client} -- timeout 10 wget -qO- http://at-{site}:8080/", site))

    for command, site in commands:

        async def names_the_site(command: str = command, site: str = site) -> bool:
            typed = await city.types(command)
            return typed.code == 0 and typed.out.split()[-1:] == [site]

        await until(names_the_site, SETTLES_S, what=command, every_s=1)
    sites.say(what)


def _run_the_study(sites: Sites) -> None:
    patients = Patients()
    archive = sites.founders.organisations.cluster.directory / "flower.tar"
    write_flower_image(archive)
    for name, server in sites.servers.items():
        (server.operator.home / archive.name).hardlink_to(archive)
        if name != "city":
            (server.operator.home / "rows.csv").write_text(patients.rows[name])
    researcher = sites.servers["clinic"].operator
    researcher.knows(KUBECONFIG="/var/lib/veil/kubeconfig")
    shutil.copytree(CHECKOUT / "manifests", researcher.home / "manifests")
    shells = Shells({name: server.operator for name, server in sites.servers.items()})
    with wire_of(sites.servers["city"]).inside(), hospital_database(patients.rows["city"], PASSWORD):
        shells.follow(for_each_site(GUIDE), {"10.0.0.5": SERVER})
    patients.check_model(researcher.home / "model.json")
    sites.say("the study has ended")


async def _restart_the_proxies(sites: Sites) -> None:
    start_times = await _start_times(sites)
    for proxy in sites.proxies.values():
        proxy.restart()
    sites.say("the proxies have restarted")
    await _recover(sites, "after-restart")
    assert await _start_times(sites) == start_times


async def _lose_a_closed_site(sites: Sites) -> None:
    """Only the services know the proxy and its login after the boot."""
    sites.servers["lab"].cut_power()
    sites.say("lab is off")
    await sites.status("city", lambda status: status["chain"]["stopped"], "the chain has stopped without lab")
    await sites.servers["city"].run(web_server("meanwhile", "clinic"))
    assert await run_at(sites, "city", "wget -qO- http://at-clinic:8080/") == "clinic"
    sites.say("city has placed a workload at clinic meanwhile")
    await asyncio.to_thread(sites.servers["lab"].boot)
    await _recover(sites, "after-lab")


async def _lose_the_reachable_site(sites: Sites) -> None:
    sites.servers["clinic"].cut_power()
    sites.say("clinic is off")
    await sites.status("city", lambda status: status["chain"]["stopped"], "the chain has stopped without clinic")
    assert await run_at(sites, "city", "wget -qO- http://127.0.0.1:8080/") == "city"
    await asyncio.to_thread(sites.servers["clinic"].boot)
    await _recover(sites, "after-clinic")


async def _update(sites: Sites) -> None:
    start_times = await _start_times(sites)
    for name, server in sites.servers.items():
        processes = server.says(SERVICES).split()
        await server.run(OLDER)
        await server.follow("Update")
        assert not set(server.says(SERVICES).split()) & {"0", *processes}
        sites.say(f"{name} is updated")
    await _recover(sites, "after-update")
    assert await _start_times(sites) == start_times


async def _end_the_dependence(sites: Sites) -> None:
    """With a second tunnel, the closed sites keep each other and the chain while the first is off."""

    def has_no_weak_machine(status: Obj) -> bool:
        signing = [validator for validator in status["chain"]["validators"] if validator["signs"]]
        return not status["dependsOn"] and len(signing) == len(NAMES) + 1

    await sites.add_second_tunnel()
    for name in NAMES:
        await sites.status(name, has_no_weak_machine, "the cluster depends on no single machine")
    sites.servers["clinic"].cut_power()
    sites.say("clinic's first machine is off")
    await _all_talk(sites, "the closed sites talk through the second", ("lab", "city"))
    await _store_namespace(sites, "without-clinic")


async def _recover(sites: Sites, namespace: str) -> None:
    await _all_talk(sites, "workloads talk again")
    await sites.all_validate()
    await _store_namespace(sites, namespace)


async def _store_namespace(sites: Sites, name: str) -> None:
    """That takes a block, which all three organisations sign."""
    manifest = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
    await sites.servers["city"].run(f"echo '{json.dumps(manifest)}' | veil apply -f -")
    sites.say("the chain has stored city's new namespace")


async def _start_times(sites: Sites) -> list[str]:
    """Returns when the process of each web server started."""
    return [await run_at(sites, site, 'cut -d " " -f 22 /proc/1/stat') for site in NAMES]


def _check_the_proxies_logs(sites: Sites) -> None:
    lab, city = (proxy.access_log() for proxy in sites.proxies.values())
    for log in (lab, city):
        print(Counter((request.method, request.status) for request in log))
    assert {(request.method, request.user) for request in lab if request.status == 200} == {("CONNECT", LOGIN[0])}
    assert {request.method for request in city if request.status == 200} == {"CONNECT", "POST"}
    assert 403 not in {request.status for request in city}, "a member has asked for another host or port"


def _check_that_the_password_is_nowhere(sites: Sites) -> None:
    lab = sites.servers["lab"]
    secrets = (LOGIN[1].partition("@")[0], base64.b64encode(":".join(LOGIN).encode()).decode())
    patterns = " ".join(f"-e {secret}" for secret in secrets)
    assert lab.says(f"grep -rlsF {patterns} /etc | xargs stat -c '%n %U %a'") == "/etc/default/veil-node root 600"
    texts = {terminal.screen.name: terminal.screen.read_text() for terminal in sites.founders.terminals}
    for command in (
        *("journalctl --no-pager --output cat", "ps -eww -o args", "systemctl show veil-node veil-chain"),
        *("veil status", "veil status -o json", "veil doctor", "veil doctor -o json", "veil get nodes -o json"),
        "veil doctor --report report.json > /dev/null; cat report.json",
    ):
        texts[command] = lab.says(f"{command} 2>&1")
    assert all(texts.values())
    assert [source for source, text in texts.items() if any(secret in text for secret in secrets)] == []
    assert lab.says(f"grep -rlsF -D skip --exclude '*.img' {patterns} /var/lib/veil /var/log") == ""
