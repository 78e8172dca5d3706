"""What pods say in Kubernetes' words."""

from typing import Any

import pytest

from veil.errors import ManifestInvalid
from veil.model.manifest.validation.validate import validate_object

pytestmark = pytest.mark.unit


def context_of(capabilities: Any) -> Any:
    """The securityContext of the Workload that a Deployment with these becomes."""
    container = {"name": "main", "image": "shop:1", "securityContext": {"capabilities": capabilities}}
    template = {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"app": "shop"}}, "template": template}
    made = validate_object({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "shop"}, "spec": spec})
    return made["spec"]["template"]["containers"][0]["securityContext"]


def test_capabilities_in_small_letters_are_stored_in_capitals() -> None:
    """Container runtimes take both, and nodes compare capitals."""
    asked = {"drop": ["all", "net_raw"], "add": ["net_bind_service"]}
    assert context_of(asked) == {"capabilities": {"drop": ["ALL", "NET_RAW"], "add": ["NET_BIND_SERVICE"]}}


@pytest.mark.parametrize("capabilities", ["all", {"drop": "all"}, {"drop": [1]}, {"drop": ["net-raw"]}])
def test_what_is_no_capability_is_refused(capabilities: Any) -> None:
    with pytest.raises(ManifestInvalid, match="capabilities"):
        context_of(capabilities)
