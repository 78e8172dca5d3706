"""Pods and Jobs that match a TaskPool run in its slots, with no transaction and no decision."""
