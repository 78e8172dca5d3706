"""Decides who may talk to the API and what each caller may write, and records what callers did."""
