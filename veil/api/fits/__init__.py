"""The API answers "would it fit?": it writes a trial Workload, waits until its places are counted, and removes it."""
