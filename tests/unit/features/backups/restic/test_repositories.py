"""What a Secret may say, and what of it reaches restic."""

import pytest

from veil.base.settings.groups import BackupSettings
from veil.features.backups.restic.failures import BackupFailed
from veil.features.backups.restic.invocation import invocation
from veil.features.backups.restic.repositories import ClaimRepository, claim_password, claim_secret, parse_repository

pytestmark = pytest.mark.unit

SECRET = {
    "RESTIC_REPOSITORY": "s3:s3.example.org/copies",
    "RESTIC_PASSWORD": "hush" * 5 + "\n",
    "AWS_ACCESS_KEY_ID": "hush-id",
    "AWS_SECRET_ACCESS_KEY": "hush-key",
    "ssh-privatekey": "-----BEGIN OPENSSH PRIVATE KEY-----\nhush",
    "known_hosts": "example.org ssh-ed25519 AAAA",
}


def parsed(**changed: str) -> ClaimRepository:
    return parse_repository({**SECRET, **changed}, "shop", "files")


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ("s3:s3.example.org/copies", "s3:https://s3.example.org/copies"),
        ("s3:http://[2001:db8::1]:9000/copies//a/\n", "s3:http://[2001:db8::1]:9000/copies/a"),
        ("sftp:me@example.org:/srv", "sftp://me@example.org:22//srv"),
        ("sftp:me@example.org:", "sftp://me@example.org:22/."),
        ("sftp://me@example.org:23/copies", "sftp://me@example.org:23/copies"),
        ("local:/mnt/copies/", "/mnt/copies"),
    ],
)
def test_a_place_is_read_as_restic_reads_it(written: str, meant: str) -> None:
    assert parsed(RESTIC_REPOSITORY=written).address == f"{meant}/shop/files"


@pytest.mark.parametrize(
    "place",
    [
        *("", "copies", "rclone:a:b", "rest:https://example.org/", "/mnt/../hush", "s3:example.org", "s3:example.org:0/copies"),
        *("s3:https://me:hush@example.org/copies", "s3:example.org/copies?hush", "s3:example.org/copies/../b", "s3:[:::]/copies"),
        *("sftp:example.org:/a", "sftp:-oHush@example.org:/a", "sftp:me@-hush:/a", "sftp:me -v@example.org:/a", "sftp:m@h:/a\nb"),
    ],
)
def test_another_place_is_refused_and_not_repeated(place: str) -> None:
    with pytest.raises(BackupFailed, match="RESTIC_REPOSITORY") as caught:
        parsed(RESTIC_REPOSITORY=place)
    assert (caught.value.reason, "hush" in (caught.value.message + caught.value.hint).lower()) == ("BackupSecretInvalid", False)


@pytest.mark.parametrize(
    ("key", "text"),
    [
        *(("RESTIC_PASSWORD_COMMAND", "true"), ("RESTIC_PASSWORD", "short"), ("AWS_ACCESS_KEY_ID", ""), ("ca.crt", "none")),
        *(("AWS_SECRET_ACCESS_KEY", "a\nb"), ("AWS_DEFAULT_REGION", "a/b"), ("known_hosts", "\0"), ("known_hosts", "a" * 40000)),
    ],
    ids=lambda text: text[:24].replace("\0", ""),
)
def test_an_error_names_its_key(key: str, text: str) -> None:
    with pytest.raises(BackupFailed, match=key):
        parsed(**{key: text})


@pytest.mark.parametrize(("key", "text"), [("known_hosts", ""), ("ssh-privatekey", ""), ("ssh-privatekey", "ssh-ed25519 AAAA")])
def test_sftp_needs_both_keys(key: str, text: str) -> None:
    with pytest.raises(BackupFailed, match=key):
        parsed(RESTIC_REPOSITORY="sftp:me@example.org:/a", **{key: text})


def test_a_home_name_is_no_path() -> None:
    with pytest.raises(BackupFailed):
        parse_repository(SECRET, "shop", "../bank")


def test_a_node_gets_the_password_of_its_claim_alone() -> None:
    files, mail = (claim_secret(SECRET, "shop", claim)["RESTIC_PASSWORD"] for claim in ("files", "mail"))
    assert files == claim_password("hush" * 5, "shop", "files") != mail
    assert claim_password("key", "shop", "files") == "1073a81a51011a6304e07f26d100322beb3474b6d2cecbd661b8dc9531d36ca4"


@pytest.mark.parametrize("place", ["s3:s3.example.org/copies", "sftp:me@example.org:/a", "/mnt"])
def test_no_secret_is_in_an_argument_or_a_log(place: str) -> None:
    repository = parsed(RESTIC_REPOSITORY=place)
    called = invocation(repository, BackupSettings(mib_per_s=2))
    assert "hush" not in f"{repository!r} {called!r} {called.options}"
    assert called.options[:4] == ("--limit-upload", "2048", "--limit-download", "2048")
