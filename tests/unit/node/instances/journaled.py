"""Makes the binding that the journal has of an Instance."""

from typing import Any

from veil.host.agent.plan.keys import DesiredInstance
from veil.model.store.journal import Binding
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body


def binding_of(one: DesiredInstance) -> Binding:
    sealed: dict[str, Any] = {"template": encode(Body(spec={"template": dict(one.spec)})), "resources": encode(one.resources)}
    return Binding(**one.key._asdict(), **sealed, state="bound", expires_s=0, workload=one.workload, namespace=one.namespace)
