"""Reads and checks a certificate with its chain and key, before haproxy gets it. A bad one would keep all else from changing."""

import functools
import os
import ssl
from collections.abc import Sequence
from pathlib import Path

from veil.base.processes import libc
from veil.errors import InvalidInput


def read_pem(files: Sequence[Path]) -> str:
    """Returns a chain and its key, which are in one file or several. Raises InvalidInput."""
    try:
        pem = "\n".join(path.read_text().strip() for path in files) + "\n"
    except (OSError, UnicodeDecodeError) as error:
        raise InvalidInput(f"it cannot be read: {error}") from error
    if why := load_error(pem):
        raise InvalidInput(why)
    return pem


@functools.lru_cache(maxsize=1024)
def load_error(pem: str) -> str:
    """Returns why OpenSSL cannot load the certificate, or nothing."""
    file = libc.memfd_create("certificate")
    try:
        os.write(file, pem.encode())
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(f"/proc/self/fd/{file}", password="")
    except (ssl.SSLError, ValueError) as error:
        return f"its certificate and key cannot be used: {getattr(error, 'reason', None) or error}"
    finally:
        os.close(file)
    return ""
