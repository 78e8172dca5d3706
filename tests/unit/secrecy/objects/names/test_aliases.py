"""An alias is part of the chain's format: another derivation would lose every object of a namespace."""

import pytest

from veil.base.types import Secret
from veil.model.wire.aliases import NameKey, aliases_in, is_alias, public_name_in, workload_in
from veil.model.wire.codec import encode
from veil.model.wire.objects import Body, Resources

KEY = NameKey(Secret(bytes(range(32))))


def test_the_derivation_is_fixed() -> None:
    assert KEY.fingerprint.hex() == "af752f7963cb5c4c96d799552bcd0c28"
    assert KEY.content_key.reveal().hex() == "50f8bc710895735cd7a260fcb18ef31a279839452960eed37b9e64eab2219c0c"
    assert (KEY.alias("Workload", "web"), KEY.alias("Secret", "db-7")) == (
        "x-dnbgwtagwif44hgqzjitcka6v7",
        "x-frdqmtdqyytepzkuoicyne3oyd",
    )


def test_each_key_kind_and_name_has_its_own_alias_and_an_alias_is_its_own() -> None:
    keys, names = (KEY, NameKey(Secret(bytes(32)))), ("db", "db-0", "db-00", "db-0-0", "db0", "0")
    aliases = {key.alias(kind, name) for key in keys for kind in ("Secret", "Service") for name in names}
    assert len(aliases) == 4 * len(names)
    assert all(is_alias(alias) and KEY.alias("Secret", alias) == alias for alias in aliases)


@pytest.mark.parametrize(
    "told", [7, {"Secret/db": 7}, {"Secret/db": "../a", "Secret/db-*": "no", "Workload/a b": "x-" + "a" * 26}]
)
def test_a_host_ignores_what_is_no_alias_or_no_name(told: object) -> None:
    aliases = aliases_in(encode(Body(spec={"aliases": told})), encode(Resources(containers={})))
    assert public_name_in(aliases, "Secret", "db") == "db"
    assert is_alias(workload_in(aliases, "x-" + "a" * 26))
