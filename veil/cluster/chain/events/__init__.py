"""Reads the registry's events once and in order, checks them, and writes them into the projection."""
