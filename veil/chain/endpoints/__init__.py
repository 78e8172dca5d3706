"""Talks JSON-RPC to the endpoints of a chain, and leaves one that lies, lags or is away."""
