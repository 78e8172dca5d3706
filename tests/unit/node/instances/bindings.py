"""Makes the bindings that a node's journal would hold."""

from tests.unit.node.world import FIGURES, HELLO, TEMPLATE
from veil.base.types import Generation, ObjectId
from veil.model.store.journal import Binding
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body

FIRST = Generation(1)


def binding(of: ObjectId = HELLO, *, state: str = "bound", template: bytes | None = None) -> Binding:
    return Binding(
        object_id=of,
        generation=FIRST,
        replica=0,
        state=state,  # type: ignore[arg-type]
        template=encode(Body(spec={"template": TEMPLATE})) if template is None else template,
        resources=encode(FIGURES),
        expires_s=0,
        workload="hello",
        namespace="default",
    )
