"""Errors of the registry, with people's names."""

import pytest

from veil.errors import Conflict, Forbidden
from veil.model.wire.objects import object_id
from veil.secrecy.objects.names.errors import names_in_errors

HELLO, SHOP = object_id("shop", "hello").hex(), object_id("shop", "").hex()


@pytest.mark.parametrize(
    ("where", "said", "meant"),
    [
        (("shop", "hello"), f"object 0x{HELLO} is at generation 3", "object shop/hello is at generation 3"),
        (("shop", "hello"), f"0xab has no such right in namespace 0x{SHOP[:32]}", "0xab has no such right in namespace shop"),
        (("shop",), f"namespace 0x{SHOP[:32]} does not exist", "namespace shop does not exist"),
        (("", "shop"), f"object 0x{SHOP} of kind 1 is being deleted", "object shop of kind 1 is being deleted"),
    ],
)
def test_names_stand_for_ids(where: tuple[str, ...], said: str, meant: str) -> None:
    with pytest.raises(Conflict) as caught, names_in_errors(*where):
        raise Conflict(said, hint="read it again")
    assert (caught.value.message, str(caught.value), caught.value.hint) == (meant, meant, "read it again")


def test_other_ids_stay() -> None:
    with pytest.raises(Forbidden, match=HELLO), names_in_errors("other"):
        raise Forbidden(f"object 0x{HELLO}")
