"""Renders a chart by `helm template`."""

import hashlib
import json
from collections.abc import Sequence
from dataclasses import dataclass, field

from veil.base.types import Obj
from veil.errors import FieldError
from veil.features.gitops.build.origins import BuiltObject
from veil.features.gitops.render.charts import ChartFiles, without_remote_schemas
from veil.features.gitops.render.output import objects_in
from veil.features.gitops.render.programs import WORK, RenderPrograms
from veil.model.manifest.kubernetes.forms import FORMS

KUBERNETES_VERSION = "1.32.0"
"""Charts see the version that the API reports."""

_API_VERSIONS = sorted({text for form in FORMS for text in (form.api_version, f"{form.api_version}/{form.kind}")})

_CONSTANTS = {".Release.IsInstall": "true", ".Release.IsUpgrade": "false", ".Release.Revision": "1"}


@dataclass(frozen=True, slots=True, kw_only=True)
class ChartRelease:
    """Holds all that decides what a chart gives."""

    chart: ChartFiles
    name: str
    namespace: str
    values: Obj = field(default_factory=dict)
    options: Sequence[str] = ("--include-crds",)

    def rendered(self, programs: RenderPrograms, file: str) -> list[BuiltObject]:
        """Returns the objects, with hooks and without tests. Raises InvalidInput."""
        files = {f"chart/{path}": content for path, content in without_remote_schemas(self.chart).items()} | {
            "values": json.dumps(self.values, ensure_ascii=False).encode()
        }
        options = [f"--namespace={self.namespace}", f"--values={WORK}/values", "--skip-tests", *self.options]
        options += [f"--kube-version={KUBERNETES_VERSION}", f"--api-versions={','.join(_API_VERSIONS)}"]
        return objects_in(programs.run(["helm", "template", *options, "--", self.name, f"{WORK}/chart"], files), file)

    def warnings(self, file: str) -> list[FieldError]:
        """Names the manifests that depend on a release's history: a migration among them would never run, or only once."""
        warnings = []
        for path, content in self.chart.items():
            for name, value in _CONSTANTS.items():
                if "templates/" in path and path.endswith((".yaml", ".yml")) and name.encode() in content:
                    message = f"{name} is always {value}: make a Job a hook of pre-upgrade if each upgrade needs it"
                    warnings.append(FieldError("", message, file + path))
        return warnings

    def revision(self, salt: str, patches: object = None) -> str:
        """Returns a digest of the input. The status shows it and values can be passwords, so it is salted and slow."""
        chart = {path: hashlib.sha256(content).hexdigest() for path, content in self.chart.items()}
        text = json.dumps([chart, self.name, self.values, patches], sort_keys=True)
        return hashlib.scrypt(text.encode(), salt=salt.encode(), n=1 << 14, r=8, p=1, dklen=6).hex()
