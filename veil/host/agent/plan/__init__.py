"""Turns a template into the values that say what to create, probe and run."""
