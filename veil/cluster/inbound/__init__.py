"""Accepts connections from callers that have not authenticated yet."""
