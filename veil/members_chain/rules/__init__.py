"""Defines what makes a block valid. All members must apply the same rules: a change here needs a new genesis tag."""
