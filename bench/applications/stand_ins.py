"""Small programs in the place of real images: made of busybox, under the names that manifests use.

What goes on opens the ports that its manifests name, and answers its probes. What is to end, ends well. Whatever a manifest
calls as a command is there. All images have the same files, so that a node unpacks them once; what differs is in their settings.
"""

import re
import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from veil.base.types import Obj

PROGRAM = "/stand-in"
PAGES, SERVING = "/pages", "/serving"
_SCRIPT = f"""#!/bin/sh
case " $STAND_IN_ENDS " in *" ${{0##*/}} "*) exit 0;; esac
for port in $STAND_IN_PORTS; do httpd -p "$port" -h {PAGES}; done
for port in $STAND_IN_GRPC; do nc -ll -p "$port" -e {SERVING} & done
trap 'exit 0' TERM INT
while :; do sleep 3600 & wait $!; done
""".encode()
_SHELLS = ("sh", "bash", "ash")
_WORD = re.compile(r"(?<![\w$./=-])(/?[A-Za-z][\w./-]*)")


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


_HEALTHY = b"".join(
    (
        _frame(4, 0, 0, b""),
        _frame(1, 4, 1, b"\x88\x5f\x10application/grpc"),
        _frame(0, 0, 1, struct.pack(">BI", 0, 2) + b"\x08\x01"),
        _frame(1, 5, 1, b"\0\x0bgrpc-status\x010"),
    )
)
"""What a gRPC server says when it is asked for its health (HTTP/2: settings, headers, the message SERVING, trailers)."""


@dataclass
class StandIn:
    """For one image."""

    ports: set[int] = field(default_factory=set)
    grpc_ports: set[int] = field(default_factory=set)
    ends: set[str] = field(default_factory=set)
    """Its programs that end, by their names."""
    goes_on: bool = False
    """Whether any container that begins with the image's own program is to go on."""

    def config(self) -> Obj:
        ends = self.ends | (set() if self.goes_on else {PROGRAM.strip("/")})
        said = {
            "PATH": "/bin:/usr/local/bin",
            "STAND_IN_PORTS": " ".join(map(str, sorted(self.ports - self.grpc_ports))),
            "STAND_IN_GRPC": " ".join(map(str, sorted(self.grpc_ports))),
            "STAND_IN_ENDS": " ".join(sorted(ends)),
        }
        return {"Entrypoint": [PROGRAM], "Env": [f"{name}={value}" for name, value in said.items()]}


class StandIns:
    """Those of all images that ``templates`` of Workloads name."""

    def __init__(self, templates: Iterable[Obj]) -> None:
        self.images: dict[str, StandIn] = {}
        self._pages = {"index.html"}
        self._commands: set[str] = set()
        for template in templates:
            goes_on = template.get("restartPolicy", "Always") == "Always"
            for kind in ("initContainers", "containers"):
                for container in template.get(kind) or ():
                    stays = goes_on and (kind == "containers" or container.get("restartPolicy") == "Always")
                    self._learn(self.images.setdefault(container["image"], StandIn()), container, stays=stays)

    def programs(self) -> dict[str, bytes]:
        """Files by path, the same in all images. Those of busybox itself are left as they are."""
        found = {PROGRAM: _SCRIPT, SERVING: b"#!/bin/sh\ncat /healthy\ncat > /dev/null\n", "/healthy": _HEALTHY}
        found["/bin/bash"] = b'#!/bin/sh\nexec /bin/sh "$@"\n'
        found |= {f"{PAGES}/{page}": b"ok\n" for page in sorted(self._pages)}
        return found | {name if name.startswith("/") else f"/usr/local/bin/{name}": _SCRIPT for name in sorted(self._commands)}

    def _learn(self, one: StandIn, container: Obj, *, stays: bool) -> None:
        one.ports |= {port["containerPort"] for port in container.get("ports") or () if port.get("protocol", "TCP") == "TCP"}
        if container.get("command"):
            self._has(one, [*container["command"], *(container.get("args") or ())], stays=stays)
        else:
            one.goes_on |= stays
        life = container.get("lifecycle") or {}
        asked = [container.get(f"{name}Probe") or {} for name in ("startup", "readiness", "liveness")]
        for probe in (*asked, *(life.get(name) or {} for name in ("postStart", "preStop"))):
            self._has(one, (probe.get("exec") or {}).get("command") or [], stays=False)
            if page := probe.get("httpGet"):
                self._pages.add(page.get("path", "/").strip("/") or "index.html")
            one.grpc_ports |= {probe["grpc"]["port"]} if probe.get("grpc") else set()
            ports = ((probe.get(way) or {}).get("port") for way in ("httpGet", "tcpSocket"))
            one.ports |= {port for port in ports if isinstance(port, int)}

    def _has(self, one: StandIn, command: list[str], *, stays: bool) -> None:
        for name in _called(command):
            self._commands.add(name)
            one.ends |= set() if stays else {name.rsplit("/", 1)[-1]}


def _called(command: list[str]) -> Iterator[str]:
    """The program of a command, or all words in a script that may be one."""
    if not command:
        return
    if command[0].rsplit("/", 1)[-1] not in _SHELLS:
        yield command[0]
        return
    for script in command[1:]:
        words = _WORD.findall(script)
        yield from (word for number, word in enumerate(words) if "/" not in word or (number == 0 and word.endswith(".sh")))
