"""Talks JSON-RPC to the endpoints of a chain, and switches away from one that lies, lags or is unreachable."""
