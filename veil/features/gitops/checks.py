"""Checks for `veil doctor --dir` the programs that render a GitSource's files."""

from veil.base.settings.node import NodeSettings
from veil.client.command_line.check_results import CheckResult, Level
from veil.errors import VeilError
from veil.features.gitops.render.install import PINNED
from veil.features.gitops.render.programs import RenderPrograms


def findings(settings: NodeSettings) -> list[CheckResult]:
    return [render_finding(RenderPrograms())]


def render_finding(programs: RenderPrograms) -> CheckResult:
    """Starts kustomize, helm and sops as a sync does. A GitSource that needs a missing one says so in its status."""
    try:
        versions = {name: programs.checked_version(name) for name in PINNED if programs.has(name)}
    except VeilError as error:
        return CheckResult("gitops", Level.WARN, error.message, error.hint)
    for name, version in versions.items():
        if version != PINNED[name].version:
            text = f"{name} is {version}, not {PINNED[name].version}: other home nodes may render other objects"
            return CheckResult("gitops", Level.WARN, text, "run `veil gitops install`")
    if missing := [name for name in PINNED if name not in versions]:
        text = f"{', '.join(missing)}: not installed, and only needed for GitSources (`veil gitops install`)"
        return CheckResult("gitops", Level.OK, text)
    return CheckResult("gitops", Level.OK, f"{', '.join(PINNED)}: installed, and start confined")
