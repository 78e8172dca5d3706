"""Makes, lists and restores the backups of a directory with restic. Begin with :mod:`veil.features.backups.restic.engine`."""
