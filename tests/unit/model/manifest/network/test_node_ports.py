"""Ports of nodes: given ones are kept, missing ones chosen once, and none has two Services."""

from typing import Any

import pytest

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.manifest.network.node_ports import FIRST, LAST, with_node_ports


def service(*ports: Obj, name: str = "web", type: str = "NodePort") -> Obj:
    return {"kind": "Service", "metadata": {"namespace": "default", "name": name}, "spec": {"type": type, "ports": [*ports]}}


def numbers(made: Obj) -> list[Any]:
    return [port.get("nodePort") for port in made["spec"]["ports"]]


def test_a_port_is_chosen_once() -> None:
    first = with_node_ports(service({"port": 80}, {"port": 443, "nodePort": 30443}, {"port": 53, "protocol": "UDP"}), None, ())
    chosen, given, datagrams = numbers(first)
    assert (FIRST <= chosen <= LAST, given, datagrams) == (True, 30443, None)
    again = with_node_ports(service({"port": 8080}, {"port": 80}, {"port": 443}), first, (first,))
    assert numbers(again)[1:] == [chosen, given], "whoever applies it without them again changes nothing"


def test_no_port_has_two_services() -> None:
    first = with_node_ports(service({"port": 80}), None, ())
    taken = numbers(first)[0]
    crowd = [service({"port": 1, "nodePort": port}, name=str(port)) for port in range(FIRST, LAST + 1) if port != LAST]
    assert numbers(with_node_ports(service({"port": 80}, name="last"), None, crowd)) == [LAST]
    with pytest.raises(InvalidInput, match=f"{taken} is a port of default/web"):
        with_node_ports(service({"port": 80, "nodePort": taken}, name="other"), None, (first,))
    with pytest.raises(InvalidInput, match="all ports"):
        with_node_ports(service({"port": 80}, name="one-more"), None, [*crowd, service({"port": 1, "nodePort": LAST}, name="z")])


def test_what_it_was_is_forgotten_with_its_type() -> None:
    """kubectl leaves the number there: it never wrote it."""
    first = with_node_ports(service({"port": 80}), None, ())
    closed = {**first, "spec": {**first["spec"], "type": "ClusterIP"}}
    assert numbers(with_node_ports(closed, first, (first,))) == [None]
    written = service({"port": 80, "nodePort": 30001}, type="ClusterIP")
    assert numbers(with_node_ports(written, None, ())) == [30001], "its schema refuses that"


@pytest.mark.parametrize("ports", [None, 1, [1], [{"port": [1]}], [{"port": 80, "nodePort": {}}]])
def test_what_has_another_form_is_left_to_the_schema(ports: Any) -> None:
    odd = {**service(), "spec": {"type": "NodePort", "ports": ports}}
    assert with_node_ports(odd, None, ()) == odd
