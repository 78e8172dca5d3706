"""Makes all text UTF-8: manifests, schemas, settings, what is printed. Python goes by the locale, which may be an old one."""

import locale
import os
import sys

_MODE = "PYTHONUTF8"


def begin_in_utf8() -> None:
    """Begins this program again in Python's UTF-8 mode, which its children inherit, unless it has it or needs none of it."""
    is_utf8 = sys.flags.utf8_mode or locale.getencoding().lower().replace("-", "") == "utf8"
    if is_utf8 or os.environ.get(_MODE) == "1":
        return
    os.environ[_MODE] = "1"
    os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])  # noqa: S606 - there is no shell in it
