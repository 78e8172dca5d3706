"""Runs a chain of the members' own: geth executes, CometBFT agrees, and :mod:`.application` joins the two.

The rest of Veil sees an RPC endpoint. :mod:`.founding` sets a machine up, :mod:`.service` runs it, :mod:`.status` reports on it.
"""
