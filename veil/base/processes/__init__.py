"""Starts child processes, and bounds a process's memory and log files."""
