"""Checks the parts of this node, and reports them as conditions of its Node object."""
