"""A sync writes in steps, each of which waits until those before it are healthy."""
