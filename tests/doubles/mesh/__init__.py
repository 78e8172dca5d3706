"""A mesh in one process, with faults on demand."""
