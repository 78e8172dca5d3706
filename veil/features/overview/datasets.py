"""Lists a node's datasets, approves programs and releases results, on the files that `veil dataset` uses."""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager

from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, Obj
from veil.errors import Forbidden, NotFound, StorageUnavailable
from veil.host.agent.volumes.dataset_mounts import check_folder
from veil.host.datasets.approvals import Approval
from veil.host.datasets.listing import approval_fields, file_with_text, listed, result_fields
from veil.host.datasets.results import HeldResult, ResultState, named_files
from veil.host.datasets.rules import Dataset
from veil.host.datasets.site import DatasetFiles, bypass


def site_listing(files: DatasetFiles, settings: NodeSettings, name: str | None = None) -> list[Obj]:
    """Returns all datasets, or the one of that name. Blocks. Raises what ``files`` raise."""
    selected = [files.terms_of(name)] if name else files.read().values()
    listings = []
    for terms in selected:
        dataset = terms.dataset
        results = files.results.on(dataset.name).values()
        listings.append(listed(terms, files.waiting.of(dataset.name), _problem(dataset, settings), results))
    return listings


def _problem(dataset: Dataset, settings: NodeSettings) -> str:
    try:
        check_folder(dataset)
    except NotFound as error:
        return error.message
    return bypass(settings, dataset)


class ServedDatasets:
    """Implements :class:`veil.api.overview.DatasetSource`.

    A request has its owner's commands and variables, and a result can have rows. They stay on the machine unless the operator
    opens datasets to the API.
    """

    def __init__(self, settings: NodeSettings, clock: Clock) -> None:
        self._settings = settings
        self._clock = clock
        self._is_open = "datasets" in settings.api_approvals

    def listed(self) -> Obj:
        with self._files() as files:
            datasets = site_listing(files, self._settings)
        items = []
        for dataset in datasets:
            reviews = sum(result["state"] == ResultState.WAITING for result in dataset["results"])
            counts = {"name": dataset["name"], "requests": len(dataset["waiting"]), "reviews": reviews}
            items.append(counts | (dataset if self._is_open else {}))
        return {"approvesHere": self._is_open, "items": items}

    def approve(self, name: str, request: str, *, by: str, note: str) -> Obj:
        if not self._is_open:
            hint = "run `veil dataset approve` on its machine, or add datasets to VEIL_API_APPROVALS there"
            raise Forbidden("this node approves no programs through its API", hint=hint)
        with self._files() as files:
            files.terms_of(name)
            approval = Approval(dataset=name, program=files.requested(name, request), by=by, at_s=self._clock.now_s())
            return {"dataset": name, "changed": files.approvals.add(approval, note), **approval_fields(approval)}

    def result_file(self, name: str, run: str, file: str, *, may: Callable[[str], bool]) -> Obj:
        with self._files() as files:
            instance, result = self._result(files, name, run, may)
            return file_with_text(files.results, instance, *named_files(result, [file]))

    def review(
        self, name: str, run: str, *, release: Collection[str], refusal: str, by: str, note: str, may: Callable[[str], bool]
    ) -> Obj:
        with self._files() as files:
            self._result(files, name, run, may)
            now_s = self._clock.now_s()
            return result_fields(files.results.decide(name, run, release=release, refusal=refusal, by=by, at_s=now_s, note=note))

    def _result(self, files: DatasetFiles, name: str, run: str, may: Callable[[str], bool]) -> tuple[str, HeldResult]:
        if not self._is_open:
            hint = "run `veil dataset review` on its machine, or add datasets to VEIL_API_APPROVALS there"
            raise Forbidden("this node shows and releases no results through its API", hint=hint)
        instance, result = files.results.find(name, run)
        if not all(map(may, result.datasets)):
            raise Forbidden("the run had a further dataset, whose results you may not review", hint="ask the node's operator")
        return instance, result

    @contextmanager
    def _files(self) -> Iterator[DatasetFiles]:
        try:
            yield DatasetFiles(self._settings.directory, self._settings.datasets)
        except OSError as error:
            raise StorageUnavailable(f"the datasets' files cannot be used: {error}", hint="check the node's disk") from error
