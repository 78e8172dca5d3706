"""Answers a pod's subresource ``ephemeralcontainers``, by which `kubectl debug` adds a container.

That is as good as a shell. So it needs the right to `exec` too, goes to the pod's node alone, and leaves nothing on the chain.
"""

from dataclasses import replace
from typing import Any

import msgspec
from aiohttp import web

from veil.api.access.actions import action_on
from veil.api.access.pod_security import PodSecurity
from veil.api.kinds import BARE_POD
from veil.api.kubernetes.ephemeral_specs import with_ephemeral
from veil.api.kubernetes.views import stored, written_as
from veil.api.routes.backend import Backend
from veil.api.routes.replies import not_allowed, reply
from veil.api.routes.requests import body_of, media_type, object_in, options_of
from veil.api.targets import RequestTarget, Validation
from veil.api.validation import admissible
from veil.api.verbs.patching import patched
from veil.base.types import Obj
from veil.client.answers import warning_header
from veil.errors import FieldError, Forbidden, ManifestInvalid
from veil.model.kube_rules.ephemeral import FIELD, OF_CONTAINERS, OWN_FIELDS, TARGET
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.references import references
from veil.model.wire.peers.execs import EPHEMERAL_MAX_BYTES

_PATH = f"spec.{FIELD}"
_JUDGED_AS = "spec.containers[0]"


async def answer(request: web.Request, backend: Backend, target: RequestTarget, instance: Obj) -> web.Response:
    """Starts the containers that the request adds, and answers with the pod. Like Kubernetes, it ignores all other changes."""
    caller = backend.caller
    store = backend.sources.store
    pod = backend.verbs.read(caller, target)
    options = options_of(request)
    if request.method == "GET":
        return reply(pod)
    if not caller.may(shell := action_on(replace(target, subresource="exec"), "create")):
        raise Forbidden(f'User "{caller.username}" cannot {shell}', hint="an ephemeral container is as good as a shell")
    security = PodSecurity(store, backend.sources.writer, caller, target.namespace)
    security.check_session(instance)
    added = _added(pod, dig(await _requested_pod(request, pod), ["spec", FIELD]) or [])
    admitted = [_admit(container, pod, security, options.validation) for container in added]
    for written, (container, _) in () if options.dry_run else zip(added, admitted, strict=True):
        await backend.sources.execs.add_ephemeral(instance, container, user=caller.person)
        if (live := store.find("Instance", target.namespace, instance["metadata"]["name"])) is not None:
            store.put(with_ephemeral(live, written))
    preview = pod | {"spec": pod["spec"] | {FIELD: [*pod["spec"].get(FIELD, ()), *added]}}
    response = reply(preview if options.dry_run else backend.verbs.read(caller, target))
    for _, warnings in admitted:
        response.headers.extend([("Warning", warning_header(text)) for text in warnings])
    return response


async def _requested_pod(request: web.Request, pod: Obj) -> Obj:
    if request.method == "PUT":
        return await object_in(request)
    if request.method == "PATCH":
        return patched(media_type(request), pod, await body_of(request), strategic=True)
    raise not_allowed()


def _added(pod: Obj, wanted: object) -> list[Obj]:
    """Returns the new ones among the ``wanted`` containers. Raises ManifestInvalid."""
    if not isinstance(wanted, list) or not all(isinstance(dig(container, ["name"]), str) for container in wanted):
        raise _invalid("", "must be a list of containers with names")
    spec = pod["spec"]
    by_name = {container["name"]: container for container in wanted}
    own = [container["name"] for container in (*spec["containers"], *spec.get("initContainers", ()))]
    if len(by_name) < len(wanted) or by_name.keys() & own:
        raise _invalid(".name", "is the name of another container: choose a new one")
    for before in spec.get(FIELD, ()):
        if _without_empty(by_name.pop(before["name"], None)) != _without_empty(before):
            raise _invalid("", f"{before['name']} cannot be changed or removed: add another container")
    if any(container.get(TARGET) not in (None, "", *own) for container in by_name.values()):
        raise _invalid(f".{TARGET}", f"must be one of {', '.join(own)}")
    return list(by_name.values())


def _without_empty(value: Any) -> Any:
    """Returns ``value`` without empty fields, because clients differ in which of them they write."""
    if isinstance(value, dict):
        return {name: rest for name, below in value.items() if (rest := _without_empty(below))}
    return list(map(_without_empty, value)) if isinstance(value, list) else value


def _admit(written: Obj, pod: Obj, security: PodSecurity, validation: Validation) -> tuple[Obj, list[str]]:
    """Returns the container as its node reads it, and warnings. It is judged as the only container of a new Pod."""
    own = {name: written[name] for name in OWN_FIELDS if written.get(name) is not None}
    for name in (name for name in own if not isinstance(own[name], OWN_FIELDS[name])):
        raise _invalid(f".{name}", "must be true or false")
    spec = {
        "containers": [{name: value for name, value in written.items() if name not in OWN_FIELDS}],
        "volumes": [{"name": volume["name"], "emptyDir": {}} for volume in pod["spec"].get("volumes", ())],
        "securityContext": {name: value for name, value in pod["spec"].get("securityContext", {}).items() if name != "sysctls"},
    }
    alone = stored(BARE_POD, {"metadata": {"name": "debug", "namespace": pod["metadata"]["namespace"]}, "spec": spec})
    try:
        admitted, warnings = admissible(alone, None, validation, form=written_as(BARE_POD))
    except ManifestInvalid as invalid:
        raise ManifestInvalid([error._replace(path=error.path.replace(_JUDGED_AS, _PATH)) for error in invalid.errors]) from None
    (container,) = admitted.spec["template"]["containers"]
    if any(references(admitted.spec["template"])):
        raise _invalid(".env", "cannot name a ConfigMap or Secret: mount one of the pod's volumes, or use --target")
    if further := sorted(_without_empty(container).keys() - {*OF_CONTAINERS}):
        raise _invalid(f".{further[0]}", "is not allowed in an ephemeral container: remove it")
    if len(msgspec.json.encode([container, written])) > EPHEMERAL_MAX_BYTES:
        raise _invalid("", f"takes over {EPHEMERAL_MAX_BYTES // 2} bytes: give long texts as its input")
    warnings += security.check_write(alone | {"spec": admitted.spec}, None)
    return container | own, [text.replace(_JUDGED_AS, _PATH) for text in warnings]


def _invalid(below: str, message: str) -> ManifestInvalid:
    return ManifestInvalid([FieldError(_PATH + below, message)])
