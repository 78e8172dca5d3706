"""Runs the virtual node in the chart's pod: `python -m veil.virtual_node`. With `remove` it cleans up for `helm uninstall`."""

import argparse
import asyncio
import logging
import os
import signal
import sys
from contextlib import closing, suppress

from msgspec.structs import replace

from veil.base.output.log_format import Lines
from veil.base.types import SystemClock
from veil.client import kubeconfig
from veil.client.api import ApiClient
from veil.client.kinds import CORE_SERVICES
from veil.client.service_account import pod_config
from veil.errors import ConfigInvalid, VeilError
from veil.features.virtual_node.cluster import OwnKubernetes
from veil.features.virtual_node.kinds import COMPONENT
from veil.features.virtual_node.kubelet.callers import server_context
from veil.features.virtual_node.kubelet.certificate import ServingCertificate
from veil.features.virtual_node.kubelet.node import KUBELET_PORT, NodeRegistration
from veil.features.virtual_node.kubelet.server import KubeletServer
from veil.features.virtual_node.pods.claims import Provisioner
from veil.features.virtual_node.pods.pools import settle_pools
from veil.features.virtual_node.pods.reconciler import RemotePods
from veil.features.virtual_node.remote import RemoteNamespace
from veil.features.virtual_node.removal import remove
from veil.features.virtual_node.settings import MOUNTED, VirtualNodeSettings, read_settings

log = logging.getLogger(__name__)


async def _serve(settings: VirtualNodeSettings, client: ApiClient, veil: RemoteNamespace) -> None:
    """Runs all parts until SIGTERM. It registers the Node first, so that it touches no Pod of a real machine with that name."""
    service = await client.get(CORE_SERVICES, COMPONENT, settings.namespace)
    settings = replace(settings, link_host=service["spec"]["clusterIP"])
    cluster = OwnKubernetes(client, settings.node_name, SystemClock())
    context = await server_context(client)
    certificate = ServingCertificate(settings, cluster, context)
    node = NodeRegistration(settings, cluster, veil, certificate)
    await node.renew()
    pods = RemotePods(settings, cluster, veil)
    parts = (node, certificate, cluster.pods, veil.pods, pods, pods.stand_ins, Provisioner(settings, cluster, veil))
    with closing(await KubeletServer(settings.node_name, cluster, veil).listen(settings.address, KUBELET_PORT, context)):
        log.info("the Node %s runs its Pods in the namespace %s of %s", settings.node_name, veil.name, veil.config.server)
        work = asyncio.gather(settle_pools(settings, veil), *(part.run() for part in parts))
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, work.cancel)
        with suppress(asyncio.CancelledError):
            await work


async def _run(action: str) -> None:
    settings = read_settings(os.environ)
    if (config := pod_config()) is None:
        raise ConfigInvalid("this pod has no service account", hint="install it with the chart veil-virtual-node")
    async with ApiClient(config) as client:
        veil = await RemoteNamespace.of_node(kubeconfig.load(MOUNTED / "kubeconfig"), client, settings.node_name)
        async with veil.client:
            await (remove if action == "remove" else _serve)(settings, client, veil)


def main() -> int:
    """Returns the exit code."""
    options = argparse.ArgumentParser(prog="python -m veil.virtual_node", description=__doc__)
    options.add_argument("action", nargs="?", choices=("serve", "remove"), default="serve")
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(Lines("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    try:
        asyncio.run(_run(options.parse_args().action))
    except VeilError as error:
        log.error("%s (%s)", error.message, error.hint)
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main())
