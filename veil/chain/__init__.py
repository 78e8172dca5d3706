"""This package talks to the registry: it has the client, reads the events, and runs a development chain."""
