"""Says what an Instance's programs call it. Pure."""

from typing import NamedTuple

from veil.errors import InvalidInput
from veil.host.agent.plan.keys import DesiredInstance
from veil.model.kube_rules.pod_names import KERNEL_NAME_MAX_CHARS, PodNames, host_name
from veil.model.manifest.kubernetes.pods import NUMBER, OWN_NAME, POD_RULES
from veil.model.rollout.names import instance_name
from veil.model.wire.names import is_dotted


class OwnNames(NamedTuple):
    """Holds the names of one Instance."""

    pod: str
    """What ``metadata.name`` stands for."""
    kernel: str
    """What `hostname` prints."""
    on_node: tuple[str, ...]
    """The names that its node's resolver knows: its own, its workload's, and others."""
    by_rules: PodNames | None
    """The names that ``podRules`` give it; None for a template without them."""


def names_of(desired: DesiredInstance) -> OwnNames:
    """Returns an Instance's names. Raises ValueError for an invalid name, InvalidInput for one that is too long."""
    template = desired.spec
    workload = desired.workload
    instance = instance_name(workload, desired.key.generation, desired.key.replica)
    numbered = f"{workload}-{desired.key.replica}"
    pod = {NUMBER: numbered, OWN_NAME: workload}.get(str(template.get("identity")), instance)
    rules = template.get(POD_RULES) or {}
    usual = host_name(numbered if rules.get("indexed") else pod)
    hostname = str(template.get("hostname", rules.get("hostname", usual)))
    names = PodNames(hostname, str(rules.get("subdomain", "")), desired.namespace, bool(rules.get("setHostnameAsFQDN")))
    if not is_dotted(names.hostname) or (names.subdomain and not is_dotted(names.subdomain)):
        raise ValueError("its hostname is invalid")
    if len(names.kernel) > KERNEL_NAME_MAX_CHARS:
        raise InvalidInput(f"its full name has over {KERNEL_NAME_MAX_CHARS} characters", hint="remove setHostnameAsFQDN")
    on_node = [instance, workload, names.hostname, names.in_full]
    return OwnNames(pod, names.kernel, tuple(dict.fromkeys(on_node)), names if POD_RULES in template else None)
