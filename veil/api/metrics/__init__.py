"""Serves a node's metrics in Prometheus' form."""
