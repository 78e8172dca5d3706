"""The child process that answers names and carries connections between Instances. It starts in ``process``."""
