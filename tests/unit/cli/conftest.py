from tests.unit.cli.fixtures import veil, watches

__all__ = ["veil", "watches"]
