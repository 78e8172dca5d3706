"""Runs the test suite in parts with a process each, and ends with one true line on all of them.

`python -m tests.suite quick` is `make test`, and `python -m tests.suite rest` is `make test-rest`. A part's name runs that
part alone. `parts.py` says what the parts are, `lanes.py` runs them, `progress.py` reports meanwhile, and `verdict.py` judges.
"""
