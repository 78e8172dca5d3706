"""This package has the placement circuits, one file for each design, each with its clear reference beside it.

The references need nothing but integers; only the files that build circuits import Concrete, and only ceremony and tests
import those.
"""
