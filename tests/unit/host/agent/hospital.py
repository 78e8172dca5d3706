"""A host with a dataset, its rules and its operator."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from veil.base.types import LogOptions
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.datasets.admission import DatasetAdmission, WorkloadFacts
from veil.host.datasets.approvals import Approval
from veil.host.datasets.images import DatasetImages
from veil.host.datasets.record import RecordEntry
from veil.host.datasets.site import DatasetFiles, DatasetSite
from veil.host.signatures.signers import ImageSigner
from veil.host.signatures.verifier import SignatureVerdict, SignatureVerifier

OWNER = "0x" + "aB" * 20
GOOD, OTHER = "sha256:" + "1" * 64, "sha256:" + "2" * 64
DATA = {"name": "data", "mountPath": "/data"}
VOLUMES = [
    {"name": "data", "dataset": {"name": "heart"}},
    {"name": "scratch", "emptyDir": {}},
    {"name": "code", "config": {"files": {"run.py": "print(rows)"}}},
    {"name": "kept", "claim": {}},
    {"name": "filled", "emptyDir": {"files": {"run.py": "print(rows)"}}},
    {"name": "packed", "emptyDir": {"binary": {"run.so": "AAAA"}}},
]


class Signatures:
    def __init__(self) -> None:
        self.signed: set[str] = set()
        self.problem = ""

    def poll_verdict(self, image: Any, signers: tuple[ImageSigner, ...]) -> SignatureVerdict:
        return SignatureVerdict(signers[0] if image.digest in self.signed else None)


class Hospital:
    """A host with the dataset ``heart``."""

    def __init__(self, host: Any, directory: Path) -> None:
        self.host = host
        self.files = DatasetFiles(directory, None)
        self.site = DatasetSite(self.files, host.clock)
        self.signatures = Signatures()
        self.obstacle = ""
        self.owners: dict[bytes, str] = {}
        """The workloads of other owners than OWNER."""
        facts = WorkloadFacts(
            owners=lambda workload: {self.owners.get(workload, OWNER)},
            called=lambda workload: "shop/w1",
            is_own=lambda workload: False,
        )
        images = DatasetImages(host.runtime, cast(SignatureVerifier, self.signatures))
        self.admission = DatasetAdmission(self.site, facts, images, host.clock, lambda dataset: self.obstacle)
        host.machine.images |= {"app:1": GOOD, "other:1": OTHER}

    async def restart(self) -> None:
        def mount(dataset: object, point: Path) -> None:
            point.mkdir(parents=True, exist_ok=True)

        self.host.datasets = DatasetGuard(self.admission, self.host.clock, mount=mount)
        await self.host.restart_agent()

    async def rules(self, **fields: Any) -> None:
        heart = {"path": "/srv/heart", "contact": "office@example.org", "owners": [OWNER], "images": [GOOD], **fields}
        self.files.rules.write_text(json.dumps({"datasets": {"heart": heart}}))
        await self.sync()

    async def sync(self) -> None:
        await self.site.sync()
        self.host.agent.review_datasets()

    def study(self, container: dict[str, Any] | None = None, **template: Any) -> DesiredInstance:
        main = {"name": "main", "image": "app:1", "volumeMounts": [DATA], **(container or {})}
        plain: DesiredInstance = self.host.instance()
        return replace(plain, spec={"containers": [main], "volumes": VOLUMES, "network": "bridge", **template})

    async def run(self, container: dict[str, Any] | None = None, **template: Any) -> None:
        self.host.want(self.study(container, **template))
        await self.host.until(self.host.running, 60)

    async def refusal(self) -> str:
        await self.host.until(lambda: self.host.status().reason == "DatasetRefused", 60)
        assert not self.host.running()
        return str(self.host.status().message)

    def events(self, event: str) -> list[RecordEntry]:
        return [one for one in self.files.record.entries() if one.event == event]

    async def approve(self, container: dict[str, Any], **template: Any) -> None:
        """Lets the template be refused, approves exactly that request, and waits until it runs."""
        self.host.want(self.study(container, **template))
        await self.refusal()
        (waiting,) = self.files.waiting.of("heart")
        self.files.approvals.add(Approval(dataset="heart", program=waiting.program, by="ada", at_s=1.0))
        await self.sync()
        await self.host.until(self.host.running, 60)

    async def ending(self) -> str:
        await self.host.until(lambda: self.events("end"), 60)
        return self.events("end")[0].detail

    async def logs(self) -> list[bytes]:
        return [piece async for piece in self.host.agent.sessions.logs(self.host.key(), LogOptions())]
