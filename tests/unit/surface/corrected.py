"""Released facts that were changed on purpose, each with its reason. The changelog names them."""

from tests.unit.surface.entries import Entries, Name, Released

CORRECTED: Entries = {
    # Ten days were too few for an operator to leave with the stake before an upgrade. Only new registries get the default.
    Name("commands", "veil cluster deploy", "--delay-s"): {"default": 14 * 24 * 3600},
    # The claim of a StatefulSet's replica needs a long name, and Kubernetes allows dots. Every earlier name stays valid.
    Name("schemas", "PersistentVolumeClaim.metadata", "name"): {"pattern": "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"},
    # Variables and the files of a secret volume have Kubernetes' names. Every earlier name stays valid.
    **{
        Name("schemas", f"{workload}.spec.template.{owner}", member): {"pattern": pattern}
        for workload in ("Workload", "CronJob.spec.workload")
        for owner, member, pattern in (
            ("containers[].env[]", "name", "^[ -<>-~]+$"),
            ("initContainers[].env[]", "name", "^[ -<>-~]+$"),
            ("volumes[].secret.files", "(name)", r"^(?!/)(?!(.*/)?\.\.?(/|$)).*[^/]$"),
        )
    },
    # A Namespace can list an organisation by its name. Every account stays valid, and the API shows only accounts.
    Name("schemas", "Namespace.spec.organisations", "[]"): {"pattern": "^(0x[0-9a-fA-F]{40}|[a-z][a-z0-9-]{0,31})$"},
    # A file can also hold the pod's name or namespace.
    **{
        Name("schemas", f"{workload}.spec.template.volumes[].{below}downwardAPI.items[].fieldRef", "fieldPath"): {
            "pattern": r"^metadata\.(name|namespace|(labels|annotations)(\['[^']+'\])?)$"
        }
        for workload in ("Workload", "CronJob.spec.workload")
        for below in ("", "projected.sources[].")
    },
}

WITHDRAWN = {
    # Only nodes before 0.9.0 need these. A node of 0.9.0 tries one only after the newer form has failed, which it repeats anyway.
    *(Name("wire", "protocol", name) for name in ("services/2", "use/1")),
    # It led to receipts on standby, which could lose a write. Without an answer a node of 0.9.0 says that its write has to wait.
    Name("wire", "protocol", "channel-stands/1"),
}
"""What only nodes send to each other may go once the release before this one does not need it."""


def promised(released: dict[Name, Released]) -> dict[Name, Released]:
    """What was released and not withdrawn, with the corrections."""
    kept = {name: entry for name, entry in released.items() if name not in WITHDRAWN}
    return {name: entry._replace(facts=entry.facts | CORRECTED.get(name, {})) for name, entry in kept.items()}
