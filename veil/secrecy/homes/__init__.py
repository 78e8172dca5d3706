"""A namespace has up to three home nodes, and this package decides which of them acts."""
