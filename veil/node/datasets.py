"""Puts a machine's datasets together, and says when the machine cannot enforce their rules."""

import asyncio
from collections.abc import Callable

from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, ClusterId, ObjectId, namespace_of
from veil.errors import NotFound
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.network.networks import Networks, RuntimeNetworks
from veil.host.agent.volumes.dataset_mounts import check_folder
from veil.host.datasets.admission import DatasetAdmission, WorkloadFacts
from veil.host.datasets.images import DatasetImages
from veil.host.datasets.rules import Dataset
from veil.host.datasets.site import DatasetFiles, DatasetSite, bypass
from veil.model.wire.datasets import DatasetOffer, dataset_offer, dataset_offers
from veil.node.view import NodeView


def facts_of(
    view: NodeView, owns: Callable[[ObjectId], bool], task_name: Callable[[ObjectId], str] = lambda workload: ""
) -> WorkloadFacts:
    """Returns what the node's copy of the chain says of workloads."""
    return WorkloadFacts(
        owners=lambda workload: view.access.confirmed_owners(namespace_of(workload)),
        called=lambda workload: task_name(workload) or "/".join(view.names(workload)),
        is_own=owns,
    )


class NodeDatasets:
    """Holds the datasets of one node on a machine."""

    def __init__(
        self,
        settings: NodeSettings,
        clock: Clock,
        facts: WorkloadFacts,
        images: DatasetImages,
        networks: Networks | RuntimeNetworks | None,
    ) -> None:
        self._settings = settings
        self._networks = networks
        self._site = DatasetSite(DatasetFiles(settings.directory, settings.datasets), clock)
        self.admission = DatasetAdmission(self._site, facts, images, clock, self._obstacle)
        self.guard = DatasetGuard(self.admission, clock)
        self._obstacles: dict[str, str] = {}

    def offers(self, cluster: ClusterId) -> tuple[DatasetOffer, ...]:
        """Returns the offers of its datasets that the node publishes in the registry."""
        return dataset_offers(
            [
                dataset_offer(cluster, name, terms.dataset.owners, contact=terms.dataset.contact, revision=terms.revision)
                for name, terms in self._site.terms.items()
            ]
        )

    async def sync(self) -> bool:
        """Reads the rules again. True if the agent has to look at the Instances with datasets."""
        is_changed = await self._site.sync()
        before = self._obstacles
        self._obstacles = {name: self._obstacle(terms.dataset) for name, terms in self._site.terms.items()}
        return is_changed or self._obstacles != before

    async def check_folders(self) -> None:
        """Finds the folders that are missing.

        It is separate from :meth:`sync`, so that a silent NFS server cannot delay the withdrawal of an approval.
        """
        missing = {}
        for name, terms in self._site.terms.items():
            try:
                await asyncio.to_thread(check_folder, terms.dataset)
            except NotFound as error:
                missing[name] = error.message
        self._site.missing = missing

    @property
    def problem(self) -> str:
        """Why datasets are not available; empty if all are."""
        count = sum(bool(self._obstacles.get(name) or self._site.missing.get(name)) for name in self._site.terms)
        # members read conditions, so the names and the file's words stay here
        unavailable = f"{count} datasets are not available" if count else ""
        problem = "the file of datasets cannot be used" if self._site.problem else unavailable
        return problem and f"{problem}: `veil dataset list` on the node says why"

    def _obstacle(self, dataset: Dataset) -> str:
        if not isinstance(self._networks, Networks) or self._networks.problem is not None:
            return "the node cannot load its firewall"
        return bypass(self._settings, dataset)
