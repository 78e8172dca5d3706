"""What is wrong is told without what may be a secret: messages are in statuses, events and logs that others may read."""

import pytest

from veil.errors import ManifestInvalid
from veil.model.manifest.validation.validate import read

TOKEN = "ghp_16C7e42F292c6912E7710c838347Ae178B4a"
GIT_SOURCE = """\
apiVersion: veil.dev/v1alpha1
kind: GitSource
metadata: {name: shop}
spec:
  url: https://git.example.org/shop.git
  ref: {branch: main}
"""
WORKLOAD = """\
apiVersion: veil.dev/v1alpha1
kind: Workload
metadata: {name: shop}
spec:
  template:
    containers:
      - name: main
        image: busybox
"""


@pytest.mark.parametrize(
    ("text", "secret", "line"),
    [
        (f"{GIT_SOURCE}  credentials: {{hunter: two}}\n", "hunter", 7),
        (f"{GIT_SOURCE}  {TOKEN}: two\n", TOKEN[:8], 7),
        (f"{GIT_SOURCE}  hunter2x: two\n", "hunter", 7),
        (f"{GIT_SOURCE}  credentials: {{token: *hunter}}\n", "hunter", 7),
        (f"{GIT_SOURCE}  credentials: {{token: !hunter x}}\n", "hunter", 7),
        (f"{GIT_SOURCE}  credentials: {{token: !!int hunter}}\n", "hunter", 7),
        (f"{GIT_SOURCE}  credentials: {{7390125: two}}\n", "7390125", 7),
        (f"{WORKLOAD}        env: [{{name: PIN, value: 7390125}}]\n", "7390125", 9),
        (f"{WORKLOAD}        env: [{{name: TOKEN, {TOKEN}: two}}]\n", TOKEN[:8], 9),
        (f"{WORKLOAD}    volumes: [{{name: pin, secret: {{files: {{pin: 7390125}}}}}}]\n", "7390125", 9),
    ],
)
def test_no_message_repeats_what_may_be_a_secret(text: str, secret: str, line: int) -> None:
    with pytest.raises(ManifestInvalid) as caught:
        read(text, "site.yaml")
    assert secret not in str(caught.value)
    assert f"site.yaml:{line}: " in str(caught.value)


def test_a_field_name_is_repeated() -> None:
    with pytest.raises(ManifestInvalid, match=r"spec\.podTemplate: unknown field"):
        read(f"{GIT_SOURCE}  podTemplate: x\n")
