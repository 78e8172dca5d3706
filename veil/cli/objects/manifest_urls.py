"""Fetches manifests that are named by an address, as `-f https://…`."""

import urllib.request
from http.client import HTTPException, HTTPMessage
from typing import IO
from urllib.error import HTTPError

from veil.base.outbound.trust import trusting
from veil.errors import ConfigInvalid
from veil.model.manifest.parse import GIVEN_FILE

SCHEMES = ("http://", "https://")
TIMEOUT_S = 20.0


class Redirects(urllib.request.HTTPRedirectHandler):
    """Follows redirects to other web servers, but never from https to http."""

    def redirect_request(
        self, req: urllib.request.Request, fp: IO[bytes], code: int, msg: str, headers: HTTPMessage, newurl: str
    ) -> urllib.request.Request | None:
        if not newurl.startswith(SCHEMES[-1:] if req.full_url.startswith(SCHEMES[-1]) else SCHEMES):
            raise HTTPError(req.full_url, code, f"it leads to {newurl}", headers, fp)
        return super().redirect_request(req, fp, code, msg, headers, newurl)


def fetch(address: str) -> bytes:
    """Returns what is at the address; at most one byte more than a manifest may have. Raises ConfigInvalid."""
    opener = urllib.request.build_opener(Redirects(), urllib.request.HTTPSHandler(context=trusting()))
    try:
        with opener.open(address, timeout=TIMEOUT_S) as response:
            data: bytes = response.read(GIVEN_FILE.size_bytes + 1)
            return data
    except (OSError, ValueError, HTTPException) as error:
        raise ConfigInvalid(f"{address}: cannot be read: {error}", hint="check the URL in a browser") from error
