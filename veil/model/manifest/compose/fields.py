"""Translates each field of a compose file's service. A field that Veil lacks gets a warning."""

import base64
from collections.abc import Callable, Mapping
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.compose.draft import ServiceDraft
from veil.model.manifest.compose.networks import container_name, links, network_mode, networks
from veil.model.manifest.compose.ports import ports
from veil.model.manifest.compose.values import as_it_is, dns_name, dns_options, extra_hosts, pairs, quantity, seconds, text, words
from veil.model.manifest.compose.variables import variables_of
from veil.model.manifest.compose.volumes import check_size, tmpfs, volumes, volumes_from


def _environment(draft: ServiceDraft, value: Any) -> None:
    env_by_name = {variable["name"]: variable for variable in draft.container.get("env", ())}
    for name, own_value in pairs(value):
        final_value = draft.project.variables.get(name) if own_value is None else own_value
        if final_value is None:
            draft.remarks.append(f"environment: {name} is not set here, and left out")
        else:
            env_by_name[name] = {"name": name, "value": as_it_is(final_value)}
    draft.container["env"] = list(env_by_name.values())


def _env_file(draft: ServiceDraft, value: Any) -> None:
    for entry in value if isinstance(value, list) else [value]:
        path = text(entry["path"] if isinstance(entry, dict) else entry)
        content = draft.project.look(path)
        if not isinstance(content, bytes):
            draft.remarks.append(f"env_file: there is no {path}")
            continue
        if isinstance(entry, dict) and entry.get("format") == "raw":
            lines = (line for line in content.decode(errors="replace").splitlines() if line and not line.startswith("#"))
            _environment(draft, list(lines))
            continue
        unset: set[str] = set()
        try:
            _environment(draft, variables_of(content.decode(errors="replace"), draft.project.variables, unset))
        except ValueError as error:
            raise ValueError(f"{path}: {error}") from error
        if unset:
            draft.remarks.append(
                f"env_file: {path} names {', '.join(sorted(unset))}, which is not set and empty here: $$ is a dollar"
            )


def _restart(draft: ServiceDraft, value: Any) -> None:
    """Warns of a policy that would leave the container stopped: Veil always restarts a container that ends."""
    if text(value).partition(":")[0] in ("no", "false", "on-failure") and draft.name not in map(dns_name, draft.project.awaited):
        draft.remarks.append("restart: Veil restarts it whenever it ends; make it a Job to run it once")


def _entrypoint(draft: ServiceDraft, value: Any) -> None:
    """Sets the command; an empty entrypoint removes the image's own. Raises ValueError where nothing is left to run."""
    command = words(draft.service.get("command") or ())
    if not value and not command:
        raise ValueError(
            "is empty, and there is no command: name the command to run, as the image's own command is not known here"
        )
    draft.container["command"] = _escaped(value or command)


def _command(draft: ServiceDraft, value: Any) -> None:
    if draft.service.get("entrypoint") in ("", []):
        return  # _entrypoint has made it the container's command
    if value:
        draft.container["args"] = _escaped(value)
    elif "entrypoint" not in draft.service:
        draft.remarks.append("command: the image's own command stays; set an entrypoint to replace it")


def _mount_top_level(kind: str, folder: str) -> Callable[[ServiceDraft, Any], None]:
    """Returns the function that mounts the file's top-level secrets or configs that a service names."""

    def apply(draft: ServiceDraft, value: Any) -> None:
        plural = f"{kind.lower().replace('map', '')}s"
        for entry in value:
            source = text(entry["source"] if isinstance(entry, dict) else entry)
            target = text(entry.get("target")) if isinstance(entry, dict) else ""
            name = dns_name(source)
            definition = (draft.project.document.get(plural) or {}).get(source) or {}
            content = _content(draft, definition)
            if content is None:
                draft.remarks.append(f"{plural}: make the {kind} {name} with the key {source} first")
            else:
                check_size(source, content)
                data = {source: base64.b64encode(content).decode() if kind == "Secret" else content.decode()}
                manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "data": data}
                draft.project.shared[f"{kind}/{name}"] = manifest
            path = target if target.startswith("/") else folder + (target or source)
            volume = {"secret": {"secretName": name}} if kind == "Secret" else {"configMap": {"name": name}}
            draft.mount({"name": f"{kind.lower()}-{name}"[:63], **volume}, path, subPath=source, readOnly=True)

    return apply


def _content(draft: ServiceDraft, definition: Obj) -> bytes | None:
    if "content" in definition:
        return text(definition["content"]).encode()
    if "environment" in definition:
        variable_value = draft.project.variables.get(text(definition["environment"]))
        return None if variable_value is None else variable_value.encode()
    content = draft.project.look(text(definition["file"])) if "file" in definition else None
    return content if isinstance(content, bytes) else None


def _shm_size(draft: ServiceDraft, value: Any) -> None:
    draft.mount({"name": "shm", "emptyDir": {"medium": "Memory", "sizeLimit": quantity(value)}}, "/dev/shm")  # noqa: S108


def _healthcheck(draft: ServiceDraft, value: Obj) -> None:
    """Translates a health check to a readiness probe.

    ``start_period`` needs no equivalent: failures stop nothing, and the first success counts.
    """
    test = value.get("test")
    command = ["CMD-SHELL", test] if isinstance(test, str) else [text(word) for word in test or ()]
    if value.get("disable") or not command or command[0] == "NONE":
        return
    probe_command = command[1:] if command[0] == "CMD" else ["/bin/sh", "-c", *command[1:]]
    probe: Obj = {"exec": {"command": probe_command}}
    for key, name in (("interval", "periodSeconds"), ("timeout", "timeoutSeconds")):
        duration = value.get(key, 0)
        probe[name] = seconds(duration) if text(duration) not in ("0", "0s") else HEALTH_DEFAULT_S
    if "retries" in value:
        probe["failureThreshold"] = int(value["retries"])
    draft.container["readinessProbe"] = probe


def _deploy(draft: ServiceDraft, value: Obj) -> None:
    for key, setting in value.items():
        if setting in (None, {}, []):  # `docker compose config` writes them out
            continue
        if key == "replicas":
            draft.spec["replicas"] = int(setting)
        elif key == "resources":
            for kind, figures in (("limits", setting.get("limits") or {}), ("requests", setting.get("reservations") or {})):
                _figures(draft, kind, figures)
        elif (
            key not in ("restart_policy", "update_config", "rollback_config", "labels", "endpoint_mode")
            and setting != "replicated"
        ):
            draft.remarks.append(f"deploy.{key}: {WITHOUT.get(f'deploy.{key}', 'Veil has no equivalent')}")


def _figures(draft: ServiceDraft, kind: str, figures: Obj) -> None:
    if "cpus" in figures:
        draft.restrict(kind, {"cpu": text(figures["cpus"])})
    if "memory" in figures:
        draft.restrict(kind, {"memory": quantity(figures["memory"])})
    for device in figures.get("devices") or ():
        if "gpu" not in device.get("capabilities", ()):
            draft.remarks.append("deploy: devices other than GPUs are not given to containers")
            continue
        count = device.get("count", 1)
        if count == "all":
            count = 1
            draft.remarks.append("deploy: one GPU, although the file asks for all; set the number")
        draft.restrict("limits", {"amd.com/gpu" if device.get("driver") == "amd" else "nvidia.com/gpu": int(count)})


def _user(draft: ServiceDraft, value: Any) -> None:
    numbers = text(value).split(":")
    if not all(number.isdecimal() for number in numbers):
        draft.remarks.append(f"user: {text(value)} is left out; write its number as runAsUser")
        return
    context = draft.container.setdefault("securityContext", {})
    context |= dict(zip(("runAsUser", "runAsGroup"), map(int, numbers), strict=False))


def _capabilities(kind: str) -> Callable[[ServiceDraft, Any], None]:
    def apply(draft: ServiceDraft, value: Any) -> None:
        names = [text(capability).removeprefix("CAP_") for capability in value]
        draft.container.setdefault("securityContext", {}).setdefault("capabilities", {})[kind] = names

    return apply


def _read_only(draft: ServiceDraft, value: Any) -> None:
    if value:
        draft.container.setdefault("securityContext", {})["readOnlyRootFilesystem"] = True


def _host_namespace(field: str, setting: str) -> Callable[[ServiceDraft, Any], None]:
    def apply(draft: ServiceDraft, value: Any) -> None:
        name = field.removeprefix("host").lower()
        if value == "host":
            draft.pod[field] = True
            draft.remarks.append(f"{name}: only on nodes whose operator allows it ({setting})")
        else:
            draft.remarks.append(f"{name}: Veil has no equivalent of {text(value)}")

    return apply


def _extra_hosts(draft: ServiceDraft, value: Any) -> None:
    names_by_address = extra_hosts(value)
    if names := names_by_address.pop("host-gateway", []):
        draft.remarks.append(f"extra_hosts: {', '.join(names)} left out; a container reaches nothing of its machine")
    if names_by_address:
        draft.pod["hostAliases"] = [{"ip": address, "hostnames": names} for address, names in names_by_address.items()]


def _dns(name: str, of: Callable[[Any], Any] = words) -> Callable[[ServiceDraft, Any], None]:
    def apply(draft: ServiceDraft, value: Any) -> None:
        draft.pod.setdefault("dnsConfig", {})[name] = of(value)

    return apply


def _extends(draft: ServiceDraft, value: Any) -> None:
    """Refuses ``extends``: what it stands for may close a network, or keep data."""
    raise ValueError("is not read: convert the file that `docker compose config` prints")


def _build(draft: ServiceDraft, value: Any) -> None:
    draft.remarks.append("build: build the image, push it to a registry that nodes reach, and name it in `image`")


def _depends_on(draft: ServiceDraft, value: Any) -> None:
    draft.remarks.append(
        f"depends_on: all services start at once; it has to retry until {', '.join(map(text, value))} can be reached"
    )


def _hostname(draft: ServiceDraft, value: Any) -> None:
    """Asks for a hostname that stays, because programs keep data under it."""
    draft.has_name_that_stays = True
    draft.remarks.append(f"hostname: {draft.name}-0 instead of {text(value)}, and it stays")


def _into(*path: str, of: Callable[[Any], Any] = text) -> Callable[[ServiceDraft, Any], None]:
    """Returns the function that copies a field to ``path`` in the draft, converted by ``of``."""

    def apply(draft: ServiceDraft, value: Any) -> None:
        part = getattr(draft, path[0])
        part[path[1]] = of(value)

    return apply


def _escaped(value: Any) -> list[str]:
    return list(map(as_it_is, words(value)))


FIELDS: Mapping[str, Callable[[ServiceDraft, Any], None]] = {
    "extends": _extends,
    "restart": _restart,
    "build": _build,
    "image": _into("container", "image"),
    "entrypoint": _entrypoint,
    "command": _command,
    "working_dir": _into("container", "workingDir"),
    "env_file": _env_file,
    "environment": _environment,
    "ports": ports,
    "volumes": volumes,
    "volumes_from": volumes_from,
    "secrets": _mount_top_level("Secret", "/run/secrets/"),
    "configs": _mount_top_level("ConfigMap", "/"),
    "tmpfs": tmpfs,
    "shm_size": _shm_size,
    "healthcheck": _healthcheck,
    "deploy": _deploy,
    "scale": _into("spec", "replicas", of=int),
    "cpus": lambda draft, value: draft.restrict("limits", {"cpu": text(value)}),
    "mem_limit": lambda draft, value: draft.restrict("limits", {"memory": quantity(value)}),
    "mem_reservation": lambda draft, value: draft.restrict("requests", {"memory": quantity(value)}),
    "user": _user,
    "cap_add": _capabilities("add"),
    "cap_drop": _capabilities("drop"),
    "read_only": _read_only,
    "network_mode": network_mode,
    "networks": networks,
    "pid": _host_namespace("hostPID", "VEIL_HOST_PID"),
    "ipc": _host_namespace("hostIPC", "VEIL_HOST_IPC"),
    "extra_hosts": _extra_hosts,
    "dns": _dns("nameservers"),
    "dns_search": _dns("searches"),
    "dns_opt": _dns("options", of=dns_options),
    "stop_grace_period": _into("pod", "terminationGracePeriodSeconds", of=seconds),
    "depends_on": _depends_on,
    "container_name": container_name,
    "links": links,
    "hostname": _hostname,
}
ORDER = {name: place for place, name in enumerate(FIELDS)}

HEALTH_DEFAULT_S = 30
"""Docker uses this for a health check that names no interval or no timeout. A probe's default timeout would be only 1 s."""

NEEDLESS = ("profiles", "expose", "init", "tty", "stdin_open", "logging", "platform", "pull_policy")
"""These fields need no translation: Veil does that anyway (services reach each other at any port), or reads them file-wide."""

WITHOUT = {
    "privileged": "no container is privileged; request what it needs as capabilities",
    "devices": "containers get no devices but GPUs",
    "labels": "Veil does not read them; an Ingress publishes a web site",
    "deploy.mode": "write a DaemonSet for one on each node, or a Job for work that ends",
    "deploy.placement": "choose nodes by nodeSelector",
}
"""Maps each field that has no equivalent to what the author can do instead."""
