"""Encrypts telemetry and demands under an epoch's public key, with numpy alone."""
