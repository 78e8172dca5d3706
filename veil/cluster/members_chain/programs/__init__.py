"""Installs geth and CometBFT, starts them, and talks to them."""
