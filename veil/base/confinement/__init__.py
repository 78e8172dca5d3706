"""Confines the third-party programs that read a tenant's files."""
