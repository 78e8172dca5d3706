"""The table of public fields has every stored field, the marked manifests every text field, and the search every encoding."""

import base64
import re

import pytest

from tests.unit.secrecy.objects.marked.every_field import manifests, text_fields
from tests.unit.secrecy.objects.marked.words import MarkedWords, WordSearch
from veil.api.kinds import KINDS
from veil.base.types import ClusterId
from veil.cli.objects.described_kinds import forms_of
from veil.model.manifest.kubernetes.forms import FORMS
from veil.model.manifest.schemas import ANCHORED_KINDS, APPLIED_KINDS, HOMES_KINDS, schema
from veil.model.wire.objects import Annex, Body, Envelope, object_id
from veil.model.wire.steering import Steering
from veil.secrecy.access.public_fields import PUBLIC_FIELDS

WORKLOAD_BODY = {"template", "strategy", "images"}
"""A Body has no schema. test_marked_words.py compares the bodies that are written with the table."""

WITHOUT_WORDS = {
    "the node sets it": r"^\w+\.(apiVersion|kind|status\..*|status)"
    r"|metadata\.(namespace|uid|resourceVersion|\w+Timestamp|managedFields)",
    "a number or a quantity": r"cpu|memory|storage|com/gpu|size|sizeLimit|divisor|averageValue|tolerance|maxSurge|maxUnavailable"
    r"|gpuMemory"
    r"|minAvailable|succeededIndexes|priority|revisionHistoryLimit|progressDeadlineSeconds|(options|sysctls)\.value",
    "true or false": r"manualSelector|automountServiceAccountToken|enableServiceLinks|stdin|stdinOnce|tty",
    "a time": r"schedule|timeZone|interval|timeout|timeouts\.\w+",
    "an address": r"ip|nameservers|uplink\.(address|networks)|ipBlock\.(cidr|except)|loadBalancerIP|(httpGet|tcpSocket)\.host",
    "an account, a peer or a commit": r"homePeers|editors|viewers|organisations|ref\.commit|request\.prune",
    "one of a few fixed words": r"apiGroup|resourceFieldRef\.resource|csi\.(driver|volumeAttributes\.(KEY|VALUE))"
    r"|capabilities\.drop|ingressClassName|parentRefs\.(name|sectionName)",
    "refused": r"namespaceSelector\..*|matches\.(headers|queryParams|method)|filters|backendRefs\.namespace"
    r"|metrics\.(pods|object|external)|^Role\.rules\.nonResourceURLs|^DaemonSet\..*\.claimName"
    r"|^TaskPool\.spec\.volumes\.(config|secret|configMap|downwardAPI|projected)\..*",
    "marked in the kind that it is for": r"template\.(hostname|\w+\.terminationMessagePath|taskPool\.selector)"
    r"|template\.spec\.podFailurePolicy\..*|^Ingress\.spec\.route\..*",
}
"""The ends of the fields that get no word, by the reason."""


def test_the_table_has_exactly_the_stored_fields() -> None:
    assert Body.__struct_fields__ == ("spec",)
    stored = {name for message in (Envelope, Steering, Annex) for name in message.__struct_fields__} - {"steering", "unknown"}
    for kind in set(ANCHORED_KINDS) - set(HOMES_KINDS):
        stored |= WORKLOAD_BODY if kind == "Workload" else schema(kind)["properties"]["spec"]["properties"].keys()
    listed = {name for row in PUBLIC_FIELDS for name in row.stored}
    assert stored == listed, "seal the field, or give it a row in veil/secrecy/access/public_fields.py"


@pytest.mark.long(in_ci=True)
def test_every_text_field_of_every_kind_has_a_word() -> None:
    written = {
        (kind.resource.api_version, kind.resource.kind) for kind in KINDS if kind.anchored or kind.grants or kind.why_no_effect
    }
    assert written <= {(obj["apiVersion"], obj["kind"]) for obj in manifests()}
    without_word, lacking = re.compile(rf"\b({'|'.join(WITHOUT_WORDS.values())})$"), []
    for form in (form for kind in {*APPLIED_KINDS, *(form.kind for form in FORMS)} for form in forms_of(kind)):
        words = MarkedWords()
        for obj in manifests():
            if (obj["apiVersion"], obj["kind"]) == (form.api_version, form.kind):
                words.mark(obj)
        marked = "".join(f" {field}." for field in words.fields_of(set(words.fields)))
        unmarked = (field for field in text_fields(form.schema, form.kind) if f" {field}." not in marked)
        lacking += [f"{form.api_version} {field}" for field in unmarked if not without_word.search(field)]
    assert not lacking, "mark each in every_field.yaml"


def test_the_search_finds_a_word_and_its_hash_in_every_encoding() -> None:
    words = MarkedWords()
    word, other = words.word("one"), words.word("other")
    search = WordSearch({word, other, f"{word}-0"}, ClusterId(bytes(32)))
    for form in (word.encode(), object_id("shop", word), object_id("shop", f"{word}-0")):
        for data in (form, b"a" + form + b"z", b"ab" + form):
            for encoded in (data, data.hex().encode(), base64.b64encode(data)):
                assert search.words_in(encoded) == {word}
    assert not search.words_in(b"") | search.words_in(word[:-1].encode())
