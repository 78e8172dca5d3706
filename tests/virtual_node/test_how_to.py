"""An administrator types the page's commands, from the token to a running Pod and back."""

import re
import shlex
from pathlib import Path

from bench.kubernetes import daemons
from bench.kubernetes.image import CHECKOUT
from bench.virtual_node.clusters import CHART, SYSTEM, ClusterPair
from bench.virtual_node.machines import DNS, HOME
from tests.storms.machine import VEIL
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE

PAGE = CHECKOUT / "docs/how-to/add-veil-to-your-kubernetes.md"


def test_the_page_leads_to_a_running_pod(pair: ClusterPair, tmp_path: Path) -> None:
    pair.uninstall()
    pair.kubectl("delete", "namespace", SYSTEM, "research", "--ignore-not-found")
    given = {"IMAGE": pair.machines.image(), "CHART": CHART, "PARTNER": pair.accounts["partner"], "BUSYBOX": BUSYBOX_IMAGE}
    given |= {"PODS": daemons.PODS, "SERVICES": daemons.SERVICES, "DNS": DNS}
    given |= {"VEIL_KUBECONFIG": pair.facts.veil / HOME / "node/api/kubeconfig"}
    shell = ("env", f"--chdir={tmp_path}", *(f"{name}={value}" for name, value in given.items()), "bash", "-ec")
    blocks = re.findall(r"```sh\n(.*?)```", PAGE.read_text(), re.DOTALL)
    _, installed, ran, _ = (pair.run(*shell, f'veil() {{ {shlex.join(VEIL)} "$@"; }}\n{block}') for block in blocks)
    print(installed, ran)
    assert re.search(r"^veil +Ready", installed, re.MULTILINE)
    assert ran.endswith("hello from hello\n")
    assert not pair.veil("get", "workloads", "-n", "campus", "-o", "name")
