"""What people write into the settings of addresses, and what others are then told."""

import base64
from ipaddress import ip_address

import pytest

from veil.base.identity import Identity, peer_id_text
from veil.base.types import Secret
from veil.cluster.mesh.addresses import (
    check_peer_id,
    leads_away,
    parse_announce,
    parse_bootstrap,
    parse_listen,
    parse_place,
    published,
)
from veil.errors import ConfigInvalid

ME, OTHER = (Identity(Secret(bytes([number]) * 32)).peer_id for number in (1, 2))
MACHINE = [ip_address(text) for text in ("198.51.100.7", "10.0.0.5", "2001:db8::5")]


@pytest.mark.parametrize(
    "text",
    ["/ip4/203.0.113.7/tcp/4001", "/ip6/2001:db8::1/tcp/1", "/dns4/a.example.org/tcp/65535", "/dns/a/tcp/1", "/dns6/a/tcp/0"],
)
def test_places(text):
    assert str(parse_place(text)) == text


@pytest.mark.parametrize(
    "text",
    [
        *("", "/", "1.2.3.4:4001", "/ip4/1.2.3.4", "/ip4/1.2.3.4/tcp/", "/ip4/1.2.3/tcp/1", "/ip4/::1/tcp/1"),
        "/ip6/1.2.3.4/tcp/1",
        *("/ip4/1.2.3.4/tcp/65536", "/ip4/1.2.3.4/tcp/-1", "/ip4/1.2.3.4/udp/1", "/ip4/1.2.3.4/tcp/1/ws", "/dns4//tcp/1"),
        *("ip4/1.2.3.4/tcp/1", "/ip4/1.2.3.4/tcp/1/", "/dns4/a b/tcp/1", "/onion/a/tcp/1", "/ip4/1.2.3.4/tcp/²"),
    ],
)
def test_what_is_no_place(text):
    with pytest.raises(ConfigInvalid) as caught:
        parse_place(text)
    assert caught.value.hint.startswith("write it as /ip4/")


@pytest.mark.parametrize(
    ("text", "right"),
    [
        ("1.2.3.4:4001", "/ip4/1.2.3.4/tcp/4001"),
        ("[2001:db8::1]:4001", "/ip6/2001:db8::1/tcp/4001"),
        ("a.example.org:4001", "/dns4/a.example.org/tcp/4001"),
        ("1.2.3.4", "/ip4/203.0.113.7/tcp/4001, or /dns4/node.example.org/tcp/4001"),
        (":4001", "/ip4/203.0.113.7/tcp/4001, or /dns4/node.example.org/tcp/4001"),
        ("/ip4/1.2.3.4/udp:1", "/ip4/203.0.113.7/tcp/4001, or /dns4/node.example.org/tcp/4001"),
    ],
)
def test_who_writes_host_and_port_is_told_the_multiaddr(text, right):
    with pytest.raises(ConfigInvalid) as caught:
        parse_place(text)
    assert caught.value.hint == f"write it as {right}"


def test_bootstrap_addresses_are_by_peer_in_every_form():
    texts = [f"/ip4/10.0.0.1/tcp/1/p2p/{peer_id_text(OTHER)}", f"/dns4/a.example.org/tcp/2/ipfs/{peer_id_text(OTHER)}"]
    assert parse_bootstrap(texts) == {OTHER: ("/ip4/10.0.0.1/tcp/1", "/dns4/a.example.org/tcp/2")}


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("/ip4/10.0.0.1/tcp/1", "has no peer ID"),
        ("/p2p/12D3KooW", "12D3KooW"),
        ("/ip4/10.0.0.1/tcp/1/p2p/nobody", "nobody"),
        (f"1.2.3.4:4001/p2p/{peer_id_text(OTHER)}", "not a multiaddr"),
        ("/ip4/1.2.3.4/tcp/4001/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N", "RSA key"),
        ("/ip4/1.2.3.4/tcp/4001/p2p/QmBootstrap", "RSA key"),
    ],
)
def test_a_wrong_bootstrap_address_is_refused_by_the_settings_name(text, said):
    with pytest.raises(ConfigInvalid, match=f"VEIL_LIBP2P_BOOTSTRAP: .*{said}"):
        parse_bootstrap([text])


def test_announced_addresses_are_this_nodes_and_can_be_dialled():
    mine = f"/ip4/203.0.113.7/tcp/4001/p2p/{peer_id_text(ME)}"
    assert parse_announce([mine, "/dns4/a.example.org/tcp/2"], ME) == ("/ip4/203.0.113.7/tcp/4001", "/dns4/a.example.org/tcp/2")
    for text, said in (
        (f"/ip4/203.0.113.7/tcp/4001/p2p/{peer_id_text(OTHER)}", "another node"),
        ("/ip4/0.0.0.0/tcp/4001", "other nodes cannot dial"),
        ("/ip6/::/tcp/4001", "other nodes cannot dial"),
        ("/ip4/203.0.113.7/tcp/0", "other nodes cannot dial"),
        ("203.0.113.7", "not a multiaddr"),
    ):
        with pytest.raises(ConfigInvalid, match=f"VEIL_LIBP2P_ANNOUNCE: .*{said}"):
            parse_announce([text], ME)
    with pytest.raises(ConfigInvalid, match="VEIL_LIBP2P_ANNOUNCE: 9 addresses"):
        parse_announce([f"/ip4/203.0.113.{number}/tcp/1" for number in range(9)], ME)


def test_a_node_may_listen_on_several():
    assert parse_listen("/ip4/0.0.0.0/tcp/1, /ip6/::/tcp/1") == ("/ip4/0.0.0.0/tcp/1", "/ip6/::/tcp/1")
    with pytest.raises(ConfigInvalid, match=r"VEIL_LIBP2P_LISTEN: '0\.0\.0\.0:1'"):
        parse_listen("0.0.0.0:1")


MANY = [ip_address(f"10.0.0.{number}") for number in range(20)]
LOOPBACK, ALL_4, ALL_6 = "/ip4/127.0.0.1/tcp/1", "/ip4/0.0.0.0/tcp/1", "/ip6/::/tcp/1"


@pytest.mark.parametrize(
    ("bound", "announced", "machine", "local", "told"),
    [
        ([LOOPBACK], [], MACHINE, False, []),
        ([LOOPBACK], [], MACHINE, True, [LOOPBACK]),
        ([ALL_4], [], MACHINE, False, ["/ip4/198.51.100.7/tcp/1", "/ip4/10.0.0.5/tcp/1"]),
        ([ALL_6], [], MACHINE, False, ["/ip4/198.51.100.7/tcp/1", "/ip4/10.0.0.5/tcp/1", "/ip6/2001:db8::5/tcp/1"]),
        ([ALL_4, ALL_6], [], MACHINE[1:2], False, ["/ip4/10.0.0.5/tcp/1"]),
        ([ALL_4], [], [], False, []),
        ([ALL_4], [], [], True, [LOOPBACK]),
        (["/ip4/10.0.0.5/tcp/1"], [], MACHINE, False, ["/ip4/10.0.0.5/tcp/1"]),
        ([LOOPBACK], ["/dns4/a.example.org/tcp/9"], MACHINE, False, ["/dns4/a.example.org/tcp/9"]),
        ([ALL_4], ["/dns4/localhost/tcp/9", "/ip6/::1/tcp/9"], MACHINE, False, []),
        ([ALL_4], [], MANY, False, [f"/ip4/{ip}/tcp/1" for ip in MANY[:8]]),
    ],
)
def test_what_others_are_told(bound, announced, machine, local, told):
    assert list(published(bound, announced, lambda: machine, local=local)) == told


def test_the_expected_peer_id_is_compared_in_every_form():
    raw = bytes.fromhex("0172002408011220") + ME
    for text in ("", peer_id_text(ME), "b" + base64.b32encode(raw).decode().lower().rstrip("="), "f" + raw.hex()):
        check_peer_id(text, ME)
    for text, said in ((peer_id_text(OTHER), "this node's key is"), ("QmNode", "RSA key"), ("node-1", "base58")):
        with pytest.raises(ConfigInvalid, match=f"VEIL_NODE_PEERID is {text}: .*{said}") as caught:
            check_peer_id(text, ME)
        assert f"put {peer_id_text(ME)} there" in caught.value.hint


def test_nobody_is_dialled_at_addresses_of_the_own_machine_or_link():
    away = ["/ip4/10.0.0.5/tcp/1", "/ip6/2001:db8::1/tcp/1", "/ip6/fd00::1/tcp/1", "/dns4/a.example.org/tcp/1"]
    here = ["127.0.0.1", "127.8.8.8", "0.0.0.0", "169.254.169.254", "224.0.0.1"]
    here = [f"/ip4/{ip}/tcp/1" for ip in here] + [
        f"/ip6/{ip}/tcp/1" for ip in ("::1", "::", "fe80::1", "ff02::1", "::ffff:127.0.0.1")
    ]
    assert [text for text in (*away, *here, "10.0.0.5:1") if leads_away(text)] == away
