"""What a larger cluster does under load: ``python -m bench.scale``."""
