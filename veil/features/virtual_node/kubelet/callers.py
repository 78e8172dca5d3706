"""Asks the API server who calls the kubelet's port, and whether that user may, as a kubelet's webhook modes do."""

import ssl

from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import CORE_CONFIGMAPS
from veil.features.virtual_node.kinds import ACCESS_REVIEWS, TOKEN_REVIEWS


async def server_context(client: ApiClient) -> ssl.SSLContext:
    """Returns a context that verifies a caller's certificate, if it has one, by the cluster's authority for clients."""
    published = await client.get(CORE_CONFIGMAPS, "extension-apiserver-authentication", "kube-system")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    if authority := published.get("data", {}).get("client-ca-file"):
        context.load_verify_locations(cadata=authority)
        context.verify_mode = ssl.CERT_OPTIONAL
    return context


async def identify(client: ApiClient, certificate: Obj | None, authorization: str) -> Obj | None:
    """Returns the caller as a SubjectAccessReview names it; None if it is not authenticated. TLS has verified ``certificate``."""
    subject = [pair for part in (certificate or {}).get("subject", ()) for pair in part]
    if name := dict(subject).get("commonName"):
        return {"user": name, "groups": [*(text for key, text in subject if key == "organizationName"), "system:authenticated"]}
    scheme, _, token = authorization.partition(" ")
    if scheme.lower() != "bearer" or not token:
        return None
    review = (await client.create(TOKEN_REVIEWS, {"spec": {"token": token}}))["status"]
    if not review.get("authenticated"):
        return None
    return {"user" if key == "username" else key: value for key, value in review["user"].items()}


async def is_allowed(client: ApiClient, caller: Obj, verb: str, subresource: str, node_name: str) -> bool:
    """True if the caller may do that with the Node."""
    attributes = {"verb": verb, "version": "v1", "resource": "nodes", "subresource": subresource, "name": node_name}
    return bool((await client.create(ACCESS_REVIEWS, {"spec": caller | {"resourceAttributes": attributes}}))["status"]["allowed"])
