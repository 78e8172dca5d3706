"""Reads the organisations that may run workloads from manifests. Pure."""

from collections.abc import Collection, Iterable

from veil.base.types import Obj

FIELD = "organisations"
ANNOTATION = "veil.dev/organisations"
ALL = "all"
"""As the only entry of a Namespace's list, it stands for every organisation. The Namespace is stored without a list."""


def workload_spec(obj: Obj) -> Obj:
    """Returns the spec of an object, or of a CronJob's runs."""
    spec: Obj = obj.get("spec") or {}
    return (spec.get("workload") or {}).get("spec") or {} if obj["kind"] == "CronJob" else spec


def named_in(obj: Obj | None) -> list[str]:
    """Returns the accounts that a valid Workload, CronJob or Namespace names; none for other kinds."""
    if obj is None or obj["kind"] not in ("Workload", "CronJob", "Namespace"):
        return []
    spec = workload_spec(obj)
    return list((spec if obj["kind"] == "Namespace" else spec.get("placement") or {}).get(FIELD) or ())


def as_bytes(accounts: Iterable[str]) -> tuple[bytes, ...]:
    """Returns valid accounts as an envelope has them, each once."""
    return tuple(dict.fromkeys(bytes.fromhex(account.removeprefix("0x")) for account in accounts))


def as_texts(accounts: Collection[bytes]) -> list[str]:
    """Returns the accounts of an envelope as the registry's readers show them (EIP-55)."""
    if not accounts:
        return []
    from eth_utils.address import to_checksum_address  # slow to import, and commands need only the rest

    return [to_checksum_address(account) for account in accounts]
