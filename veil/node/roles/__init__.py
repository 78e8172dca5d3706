"""Gives the API the organisation's roles and its rights in the registry, and shares the roles among its nodes."""
