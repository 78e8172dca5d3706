"""Confines the programs of others that read a tenant's files."""
