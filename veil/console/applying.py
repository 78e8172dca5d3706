"""Applies manifests from the console's editor once all pass the checks of `veil apply`, and gives objects as text to edit."""

import msgspec
from aiohttp import web

from veil.client.kinds import RESOURCES, of_object
from veil.client.requests import apply
from veil.console.guards import refusal
from veil.console.upstream import FAILURES, Upstream
from veil.errors import ManifestInvalid
from veil.manifest.fates.verdicts import rulings
from veil.manifest.kubernetes.shared_names import printed_kind
from veil.manifest.schemas import ANCHORED_KINDS
from veil.manifest.validation.validate import read_given
from veil.manifest.values.yaml_text import as_yaml
from veil.types import Obj

MANAGER = "veil"
"""As `veil apply`, so that a manifest can be applied by either."""


async def respond(request: web.Request, node: Upstream, namespace: str) -> web.Response:
    """``done``, what became of each object, and ``errors``, a line for each. ``dryRun=All`` writes nothing."""
    try:
        objects = read_given(await request.read(), "manifest", kinds=ANCHORED_KINDS)
    except ManifestInvalid as error:
        return web.json_response({"done": [], "errors": [str(one) for one in error.errors]})
    refusals = [error for ruling in rulings(objects) for error in (ruling.warnings if ruling.is_left_out else ruling.refusals)]
    if refusals:
        return web.json_response({"done": [], "errors": [str(error) for error in refusals]})
    dry_run = request.query.get("dryRun") == "All"
    done, errors = [], []
    for given in sorted(objects, key=lambda one: ANCHORED_KINDS.index(one.obj["kind"])):
        obj = _in_namespace(given.obj, namespace)
        name = f"{printed_kind(given.written_as) or of_object(obj).singular}/{obj['metadata']['name']}"
        try:
            problem = await _apply(obj, given.written_as, node, source=request.remote or "", dry_run=dry_run)
        except FAILURES as error:
            return refusal(503, node.away(error).message)
        if problem:
            errors.append(f"{name}: {problem}")
        else:
            where = {part: obj["metadata"].get(part, "") for part in ("namespace", "name")}
            done.append({"text": f"{name} {'would be taken' if dry_run else 'applied'}", "kind": obj["kind"], **where})
    return web.json_response({"done": done, "errors": errors})


async def show(request: web.Request, node: Upstream) -> web.Response:
    """What was asked for of an object, as a manifest."""
    plural, namespace, name = (request.match_info[part] for part in ("plural", "namespace", "name"))
    resource = next((one for one in RESOURCES if one.plural == plural and one.kind in ANCHORED_KINDS), None)
    if resource is None:
        return refusal(404, f"{plural} are not written as manifests")
    try:
        async with node.ask("GET", resource.path(namespace, name)) as answer:
            content = await answer.read()
    except FAILURES as error:
        return refusal(503, node.away(error).message)
    obj = msgspec.json.decode(content)
    if answer.status != 200:
        return refusal(answer.status, obj["message"])
    metadata = {part: value for part in ("name", "namespace", "labels") if (value := obj["metadata"].get(part))}
    manifest = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata, "spec": obj["spec"]}
    return web.Response(text=as_yaml(manifest))


async def _apply(obj: Obj, written_as: str, node: Upstream, *, source: str, dry_run: bool) -> str:
    """What the node has against it; empty for nothing. Raises FAILURES."""
    call = apply(of_object(obj), obj, manager=MANAGER, dry_run=dry_run, written_as=written_as)
    headers = {"Content-Type": call.content_type}
    async with node.ask(call.method, call.target, source=source, headers=headers, body=call.body) as answer:
        content = await answer.read()
    return "" if answer.status < 400 else str(msgspec.json.decode(content)["message"])


def _in_namespace(obj: Obj, namespace: str) -> Obj:
    if obj["kind"] == "Namespace" or obj["metadata"].get("namespace"):
        return obj
    return {**obj, "metadata": {**obj["metadata"], "namespace": namespace}}
