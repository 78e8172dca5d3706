"""Turns what a registry stores into sigstore bundles that say "this image is signed", for cosign to verify. Pure.

cosign verifies a signature of the ``.sig`` tag against a trusted root only when it fetches the signature itself. So its parts are
put into a bundle, unchanged, as sigstore-go's example for images does. Sources: cosign's SIGNATURE_SPEC, sigstore's
protobuf-specs.
"""

import base64
import hashlib
import json
import ssl
from collections.abc import Mapping
from typing import Any, NamedTuple

BUNDLE_TYPE = "application/vnd.dev.sigstore.bundle"
SIGNS_IMAGE = "https://sigstore.dev/cosign/sign/v1"
"""`cosign sign` writes this predicate.

An attestation of the same signer says something else, perhaps that the image is unsafe.
"""

MALFORMED = (ValueError, KeyError, TypeError, AttributeError, RecursionError)

_SIGNS_IMAGE_BY_TAG = "cosign container image signature"
_BUNDLE_FIELDS = {"mediaType", "verificationMaterial", "dsseEnvelope"}
_ANNOTATION_PREFIX = "dev.sigstore.cosign/"


class SignatureBundle(NamedTuple):
    """Holds a sigstore bundle, and the ``payload`` that it signs unless that is in it."""

    content: bytes
    payload: bytes = b""


def referring_bundle(content: bytes) -> SignatureBundle | None:
    """Returns the bundle if its statement is that of `cosign sign`: cosign 3.0.4 verifies one of any predicate.

    A file with further fields is rejected: cosign could read it in its older format, which may bring its own key.
    """
    try:
        bundle = json.loads(content)
        statement = json.loads(base64.b64decode(bundle["dsseEnvelope"]["payload"], validate=True))
        if bundle.keys() == _BUNDLE_FIELDS and statement["predicateType"] == SIGNS_IMAGE:
            return SignatureBundle(json.dumps(bundle).encode())
    except MALFORMED:
        return None
    return None


def tagged_bundle(layer: Mapping[str, Any], payload: bytes, digest: str) -> SignatureBundle | None:
    """Returns the signature in a layer of a ``.sig`` manifest, if its payload says that it signs the image ``digest``."""
    try:
        claim = json.loads(payload)["critical"]
        annotations = layer["annotations"]
        if (claim["type"], claim["image"]["docker-manifest-digest"]) != (_SIGNS_IMAGE_BY_TAG, digest):
            return None
        bundle = {
            "mediaType": f"{BUNDLE_TYPE}+json;version=0.1",  # the version in which a log's promise needs no proof beside it
            "verificationMaterial": _material(annotations),
            "messageSignature": {
                "messageDigest": {"algorithm": "SHA2_256", "digest": _base64(hashlib.sha256(payload).digest())},
                "signature": annotations["dev.cosignproject.cosign/signature"],
            },
        }
    except MALFORMED:
        return None
    return SignatureBundle(json.dumps(bundle).encode(), payload)


def _material(annotations: Mapping[str, str]) -> dict[str, Any]:
    if not (certificate := annotations.get(f"{_ANNOTATION_PREFIX}certificate")):
        return {"publicKey": {"hint": ""}}
    der = ssl.PEM_cert_to_DER_cert(certificate.strip())
    material: dict[str, Any] = {"x509CertificateChain": {"certificates": [{"rawBytes": _base64(der)}]}}
    if entry := annotations.get(f"{_ANNOTATION_PREFIX}bundle"):
        material["tlogEntries"] = [_log_entry(json.loads(entry))]
    if stamp := annotations.get(f"{_ANNOTATION_PREFIX}rfc3161timestamp"):
        stamps = [{"signedTimestamp": json.loads(stamp)["SignedRFC3161Timestamp"]}]
        material["timestampVerificationData"] = {"rfc3161Timestamps": stamps}
    return material


def _log_entry(stored: Mapping[str, Any]) -> dict[str, Any]:
    entry = stored["Payload"]
    body = json.loads(base64.b64decode(entry["body"]))
    return {
        "logIndex": str(entry["logIndex"]),
        "logId": {"keyId": _base64(bytes.fromhex(entry["logID"]))},
        "kindVersion": {"kind": body["kind"], "version": body["apiVersion"]},
        "integratedTime": str(entry["integratedTime"]),
        "inclusionPromise": {"signedEntryTimestamp": stored["SignedEntryTimestamp"]},
        "canonicalizedBody": entry["body"],
    }


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()
