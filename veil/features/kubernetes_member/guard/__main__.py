"""Runs the guard in a pod of the node's namespace: `python -m veil.pods.guard`."""

import asyncio
import logging
import signal
import sys
from contextlib import suppress

from veil.base.output.log_format import Lines
from veil.base.types import SystemClock
from veil.errors import VeilError
from veil.features.kubernetes_member.guard.watch import LeaseGuard
from veil.features.kubernetes_member.namespace import KubernetesNamespace, account_config


async def _guard() -> None:
    namespace = KubernetesNamespace(account_config())
    watching = asyncio.create_task(LeaseGuard(namespace, SystemClock()).run())
    # The first process of a container ignores a signal that it has no handler for.
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, watching.cancel)
    try:
        with suppress(asyncio.CancelledError):
            await watching
    finally:
        await namespace.close()


def main() -> int:
    """Guards until SIGTERM, and returns the exit code."""
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(Lines("%(asctime)s %(levelname)s %(message)s"))
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    try:
        asyncio.run(_guard())
    except VeilError as error:
        logging.getLogger(__name__).error("%s (%s)", error.message, error.hint)
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main())
