"""Defines what makes a block valid. All members apply the same rules: a new one needs a form that older ones refuse."""
