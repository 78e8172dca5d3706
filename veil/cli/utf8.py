"""Makes all text UTF-8: manifests, schemas, settings and output. By itself Python follows the locale, which may not be UTF-8."""

import locale
import os
import sys

_MODE = "PYTHONUTF8"


def begin_in_utf8() -> None:
    """Restarts this program in Python's UTF-8 mode, unless it uses UTF-8 already. Its children inherit the mode."""
    is_utf8 = sys.flags.utf8_mode or locale.getencoding().lower().replace("-", "") == "utf8"
    if is_utf8 or os.environ.get(_MODE) == "1":
        return
    os.environ[_MODE] = "1"
    os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])  # noqa: S606 - there is no shell in it
