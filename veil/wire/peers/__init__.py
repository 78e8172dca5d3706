"""The messages that nodes exchange besides placement rounds."""
