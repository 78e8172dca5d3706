"""City's workloads `at-clinic`, `at-lab` and `at-city`. Each is pinned to its site, and serves its /tmp at port 8080."""

import json

from tests.closed_sites.sites import NAMES, Sites


def web_server(name: str, site: str) -> str:
    """Returns the commands that apply one, and wait for it. It logs its node's name, which is also its first page."""
    script = "echo $VEIL_NODE | tee /tmp/index.html; exec httpd -f -p 8080 -h /tmp"
    container = {"name": "main", "image": "busybox:1.36", "command": ["sh", "-c", script], "ports": [{"containerPort": 8080}]}
    resources = {"requests": {"memory": "64Mi"}}  # a cpu would also be its limit
    template = {"terminationGracePeriodSeconds": 0, "containers": [container | {"resources": resources}]}
    spec = {"placement": {"nodeSelector": {"kubernetes.io/hostname": site}}, "template": template}
    workload = {"apiVersion": "veil.dev/v1alpha1", "kind": "Workload", "metadata": {"name": name}, "spec": spec}
    return f"echo '{json.dumps(workload)}' | veil apply -f -; veil wait workload/{name} --for=condition=Available --timeout 5m"


async def start_web_servers(sites: Sites) -> None:
    for site in NAMES:
        await sites.servers["city"].run(web_server(f"at-{site}", site))
    sites.say("city's workloads run at all sites")


async def run_at(sites: Sites, site: str, script: str) -> str:
    """Returns the output of a script in the web server at ``site``."""
    return await sites.servers["city"].run(f"veil exec workload/at-{site} -- sh -ec '{script}'")
