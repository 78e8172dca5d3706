import base64

import msgspec
import pytest

from veil.base.types import Secret
from veil.errors import InvalidInput
from veil.features.gitops.fetch.address import Credentials, Remote
from veil.features.gitops.fetch.redaction import redacted

KEY = "-----BEGIN OPENSSH PRIVATE KEY-----\r\nb3BlbnNzaC1rZXktdjEA\r\nc2VjcmV0\r\n-----END OPENSSH PRIVATE KEY-----"


def test_what_a_gitsource_says() -> None:
    remote = Remote.of({"url": "https://git.example.org/shop", "credentials": {"token": "hunter2", "ca": "PEM"}})
    assert (remote.credentials.login(), remote.ca) == (("git", b"hunter2"), "PEM")
    remote = Remote.of({"url": "ssh://git@git.example.org/~/shop", "credentials": {"privateKey": KEY, "knownHosts": "h k"}})
    assert (remote.host, remote.path, remote.known_hosts) == ("git.example.org", "/~/shop", "h k")
    assert remote.credentials.login() is None


def test_a_url_with_a_password_gets_no_further() -> None:
    with pytest.raises(InvalidInput) as caught:
        Remote(url="https://bot:hunter2@git.example.org/shop")
    assert "hunter2" not in str(caught.value)


def test_a_private_key_is_repaired() -> None:
    """OpenSSH refuses CRLF and a missing last newline."""
    assert Credentials(private_key=Secret(KEY.encode())).key_file() == KEY.replace("\r", "").encode() + b"\n"


def test_credentials_do_not_print_and_do_not_encode() -> None:
    remote = Remote(url="https://git.example.org/shop", credentials=Credentials(username="bot", password=Secret(b"hunter2")))
    assert "hunter2" not in f"{remote!r} {remote!s} {list(remote.__rich_repr__())}"
    with pytest.raises(TypeError):
        msgspec.json.encode(remote)


def test_every_form_of_a_password_is_taken_out() -> None:
    credentials = Credentials(username="bot", password=Secret(b"s3cr%t/tok"), private_key=Secret(KEY.encode()))
    forms = [
        "s3cr%t/tok",
        "s3cr%25t%2Ftok",
        "s3cr%25t%2ftok",
        "s3cr%25t/tok",
        "czNjciV0L3Rvaw==",
        "Ym90OnMzY3IldC90b2s=",
        "c2VjcmV0",
    ]
    text = redacted(" ".join(f"<{form}>" for form in forms), credentials)
    assert not [form for form in forms if form.rstrip("=") in text]
    assert text.count("***") == len(forms)
    assert redacted("as it was", Credentials()) == "as it was"


def test_the_header_is_the_form_that_is_taken_out() -> None:
    assert base64.b64encode(b"bot:s3cr%t/tok") == b"Ym90OnMzY3IldC90b2s="
