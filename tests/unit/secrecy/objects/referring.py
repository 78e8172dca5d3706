"""Applies workloads that name a Secret or a claim, and opens what is sealed with them."""

from tests.unit.secrecy.objects.world import Node, World, envelope_of, valid
from veil.base.types import Obj
from veil.model.manifest.validation.validate import read
from veil.model.wire.objects import Body
from veil.secrecy.objects.contents import Contents

SECRET = "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: hunter2}}"
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: hello}
spec:
  template:
    spec:
      containers: [{name: web, image: nginx, envFrom: [{secretRef: {name: login}}]}]
"""
CLAIM = """
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files}, spec: {resources: {requests: {storage: 3Gi}}}}
"""
FILES = WEB.replace(", envFrom: [{secretRef: {name: login}}]", "").replace(
    "containers:", "volumes: [{name: files, persistentVolumeClaim: {claimName: files}}]\n      containers:"
)


async def apply(world: World, text: str) -> Obj:
    (obj,) = read(text)
    obj["metadata"]["namespace"] = "default"
    return world.first.store.put(await world.first.writer.apply(valid(obj), None))


async def sealed(node: Node) -> Body:
    found = await Contents(node.mesh, node.identity, node.projection).template(envelope_of(node))
    assert found is not None
    return found
