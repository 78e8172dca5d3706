"""Holds commands for what runs: logs, exec, cp, port-forward, top, restart, rollout."""
