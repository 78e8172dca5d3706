"""Defines what makes a block valid. All members apply the same rules: a new rule needs a format that older members refuse."""
