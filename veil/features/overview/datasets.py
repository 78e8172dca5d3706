"""Lists a node's datasets, and approves the programs that wait for them, on the files that `veil dataset` uses."""

from collections.abc import Iterator
from contextlib import contextmanager

from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, Obj
from veil.errors import Forbidden, NotFound, StorageUnavailable
from veil.host.agent.volumes.dataset_mounts import check_folder
from veil.host.datasets.approvals import Approval
from veil.host.datasets.listing import approval_fields, listed
from veil.host.datasets.rules import Dataset
from veil.host.datasets.site import DatasetFiles, bypass


def site_listing(files: DatasetFiles, settings: NodeSettings, name: str | None = None) -> list[Obj]:
    """Returns all datasets, or the one of that name. Blocks. Raises what ``files`` raise."""
    selected = [files.terms_of(name)] if name else files.read().values()
    return [listed(terms, files.waiting.of(terms.dataset.name), _problem(terms.dataset, settings)) for terms in selected]


def _problem(dataset: Dataset, settings: NodeSettings) -> str:
    try:
        check_folder(dataset)
    except NotFound as error:
        return error.message
    return bypass(settings, dataset)


class ServedDatasets:
    """Implements :class:`veil.api.overview.DatasetSource`.

    A request has its owner's commands and variables. They stay on the machine unless the operator opens datasets to the API.
    """

    def __init__(self, settings: NodeSettings, clock: Clock) -> None:
        self._settings = settings
        self._clock = clock
        self._is_open = "datasets" in settings.api_approvals

    def listed(self) -> Obj:
        with self._files() as files:
            datasets = site_listing(files, self._settings)
        items = [
            {"name": dataset["name"], "requests": len(dataset["waiting"]), **(dataset if self._is_open else {})}
            for dataset in datasets
        ]
        return {"approvesHere": self._is_open, "items": items}

    def approve(self, name: str, request: str, *, by: str, note: str) -> Obj:
        if not self._is_open:
            hint = "run `veil dataset approve` on its machine, or add datasets to VEIL_API_APPROVALS there"
            raise Forbidden("this node approves no programs through its API", hint=hint)
        with self._files() as files:
            files.terms_of(name)
            approval = Approval(dataset=name, program=files.requested(name, request), by=by, at_s=self._clock.now_s())
            return {"dataset": name, "changed": files.approvals.add(approval, note), **approval_fields(approval)}

    @contextmanager
    def _files(self) -> Iterator[DatasetFiles]:
        try:
            yield DatasetFiles(self._settings.directory, self._settings.datasets)
        except OSError as error:
            raise StorageUnavailable(f"the datasets' files cannot be used: {error}", hint="check the node's disk") from error
