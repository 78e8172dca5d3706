"""Evaluates circuits with Concrete, in a supervised child process."""
