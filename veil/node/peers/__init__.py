"""Nodes ask each other for more than placement rounds: logs, commands, objects to view, audits, down marks."""
