"""Reads the total memory that busybox's `free` shows in a container.

`free` computes the next column, the used memory, from two readings. If the node renews the container's files between them, that
figure can wrap below zero, and then touches the total. So the total is cut out by its columns.
"""

CUT_TOTAL = "grep Mem: | cut -c5-19 | tr -d ' '"
PRINT_TOTAL = f"free -b | {CUT_TOTAL}"
