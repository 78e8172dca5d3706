"""Makes the images of Kubernetes' conformance tests under their own names, so that no registry is needed.

Source: test/utils/image/manifest.go and the Dockerfiles in test/images/ of Kubernetes 1.34.3.
"""

from collections.abc import Iterator
from pathlib import Path

from bench.kubernetes.image import CHECKOUT
from tests.programs.images import archive_of, layer_with
from veil.base.types import Obj

BUILT = CHECKOUT / ".setup/conformance"
CURL = Path("/usr/bin/curl")
_WEB_SERVER = ["sh", "-c", "trap 'exit 0' TERM; echo 'It works!' >/tmp/index.html; httpd -f -h /tmp & wait"]
_PAGES = "/usr/local/apache2/htdocs"
"""Tests make a Pod of httpd unready by moving its index.html from here to /tmp."""
_HTTPD = [
    "sh",
    "-c",
    f"trap 'exit 0' TERM; mkdir -p {_PAGES}; echo 'It works!' >{_PAGES}/index.html; httpd -f -h {_PAGES} & wait",
]


def suite_images() -> Iterator[tuple[str, Path]]:
    """Yields each image's name and its archive, which lasts until the next one."""
    # Debian's busybox drops variables with names such as `data-1`, which tests expect from `sh -c env`. Bash passes them on.
    # Another test expects busybox's own words from `/bin/sh`.
    small = layer_with({"/pause": BUILT / "pause", "/usr/local/bin/sh": Path("/bin/bash")})
    agnhost = {f"/{name}": BUILT / name for name in ("agnhost", "localhost.crt", "localhost.key")} | {"/bin/curl": CURL}
    own_layers = {
        "e2e-test-images/agnhost:2.56": layer_with(agnhost, links={"/agnhost-2": "agnhost"}),
        "e2e-test-images/nonewprivs:1.3": layer_with({"/bin/nnp": BUILT / "nonewprivs"}, setuid={"/bin/nnp"}),
    }
    configs: dict[str, Obj] = {
        "e2e-test-images/agnhost:2.56": {"Entrypoint": ["/agnhost"], "Cmd": ["pause"]},
        "e2e-test-images/busybox:1.37.0-1": {"Cmd": ["sh"], "Env": ["PATH=/usr/local/bin:/bin"]},
        "e2e-test-images/httpd:2.4.38-4": {"Cmd": _HTTPD},
        "e2e-test-images/httpd:2.4.39-4": {"Cmd": _HTTPD},
        "e2e-test-images/nginx:1.14-4": {"Cmd": _WEB_SERVER},
        "e2e-test-images/nonewprivs:1.3": {"Cmd": ["nnp"]},
        "e2e-test-images/nonroot:1.4": {"Cmd": ["sh"], "User": "1234"},
        "pause:3.10.1": {"Entrypoint": ["/pause"], "User": "65535:65535"},
    }
    for name, config in configs.items():
        with archive_of(own_layers.get(name, small), **config) as archive:
            yield f"registry.k8s.io/{name}", archive
