"""These tests import eth_account, which raises the recursion limit of the whole run unless :mod:`veil.chain` imports it first."""

import veil.chain  # noqa: F401 - see above
