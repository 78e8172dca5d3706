"""Names are sealed under a key that never changes."""

import pytest
from msgspec.structs import replace

from veil.base.identity import Identity
from veil.base.types import Secret
from veil.errors import Untrusted
from veil.model.wire.aliases import NameKey
from veil.model.wire.codec import encode
from veil.model.wire.objects import Envelope, SealedName, namespace_id, object_id
from veil.model.wire.sealed import home_key, make_part, part_of
from veil.secrecy.objects.names.keys import seal_key
from veil.secrecy.objects.names.sealed_name import open_name, seal_name
from veil.secrecy.objects.sealing import Homes

KEY = NameKey(Secret(bytes(32)))
NAME = SealedName(name="web", labels={"app": "shop"})
WEB = Envelope(kind="Workload", namespace="clinic", name=KEY.alias("Workload", "web"), uid=bytes(16))


def test_every_byte_of_the_nonce_is_random() -> None:
    nonces = [part_of(seal_name(NAME, WEB.object_id, KEY), WEB.object_id).box[:24] for _ in range(20)]
    assert all(len(set(column)) > 1 for column in zip(*nonces, strict=True))


def test_a_name_opens_only_for_its_own_object() -> None:
    part = part_of(seal_name(NAME, WEB.object_id, KEY), WEB.object_id)
    assert open_name(part, WEB, KEY) == NAME
    other = replace(WEB, name=KEY.alias("Workload", "db"))
    with pytest.raises(Untrusted):
        open_name(replace(part, object_id=other.object_id), other, KEY)


def test_a_name_of_release_0_9_0_opens() -> None:
    fields = {"object_id": WEB.object_id, "epoch": 0, "threshold": 1, "shares": (), "homes": ()}
    assert open_name(make_part(encode(NAME), KEY.content_key, piece="template", **fields), WEB, KEY) == NAME


def test_a_copy_of_the_name_key_in_another_object_gives_no_key() -> None:
    home = Identity.generate()
    part = part_of(seal_key(KEY, namespace_id("clinic"), Homes([home.peer_id], b"")), object_id("clinic", ""))
    assert home_key(part, home, b"").reveal() == KEY.secret.reveal()
    with pytest.raises(Untrusted):
        home_key(replace(part, object_id=object_id("lab", "web")), home, b"")
