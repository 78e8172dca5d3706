"""Fetches the certificate authority of a node that this machine has no kubeconfig for.

The node shows it on a connection that proves nothing, and that carries no secret. It counts only once the user vouches for its
fingerprint, and every later connection is checked against it.
"""

import hashlib
import http.client
import ssl
from contextlib import closing

import msgspec

from veil.client import sign_in
from veil.client.blocking import REQUEST_TIMEOUT_S, unavailable
from veil.client.connections import TlsConnection
from veil.client.kubeconfig import KubeConfig
from veil.errors import ConfigInvalid

ABOUT_MAX_BYTES = 64 << 10


class _About(msgspec.Struct):
    authority: str


def fingerprint_of(authority: str) -> str:
    """Returns the SHA-256 of a certificate in PEM. Raises ValueError."""
    return f"sha256:{hashlib.sha256(ssl.PEM_cert_to_DER_cert(authority)).hexdigest()}"


def claimed_authority(server: str) -> str:
    """Returns the one certificate that ``server`` calls its authority. Raises ConfigInvalid, NodeUnavailable."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    try:
        with closing(TlsConnection(server.removeprefix("https://"), context, REQUEST_TIMEOUT_S, None)) as connection:
            connection.request("GET", sign_in.ABOUT)
            about = msgspec.json.decode(connection.getresponse().read(ABOUT_MAX_BYTES), type=_About)
        # Written anew from the bytes that the fingerprint covers: a second certificate in the text would be trusted too.
        return ssl.DER_cert_to_PEM_cert(ssl.PEM_cert_to_DER_cert(about.authority))
    except (OSError, http.client.HTTPException) as error:
        raise unavailable(KubeConfig(server=server), error) from error
    except (ValueError, msgspec.DecodeError) as error:
        raise ConfigInvalid(
            f"{server} offers no sign-in",
            hint="give the address of the node's API (VEIL_API_LISTEN). Its operator has to set VEIL_OIDC_ISSUER",
        ) from error
