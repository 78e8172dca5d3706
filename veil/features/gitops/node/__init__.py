"""The acting home node follows a GitSource, and the other home nodes show its status."""
