"""Reports unforeseen errors: a person learns that there was one, and the log says where.

The error's own message is left out of both. It comes from a library, which may put URLs and headers into it.
"""

import logging
import traceback

from veil.errors import InternalError, VeilError

log = logging.getLogger(__name__)


def as_veil_error(error: Exception) -> VeilError:
    """Returns ``error`` itself, or an InternalError in its place, once the log has its traceback."""
    if isinstance(error, VeilError):
        return error
    cause: BaseException = error
    while isinstance(cause, BaseExceptionGroup):
        cause = cause.exceptions[0]
    if isinstance(cause, VeilError):
        return cause
    name = type(cause).__name__
    log.error("unexpected %s:\n%s", name, "".join(traceback.format_tb(cause.__traceback__)))
    return InternalError(
        f"unexpected {name}: this is a defect of Veil", hint="controllers.log in the node's directory says where"
    )
