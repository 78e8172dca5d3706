"""Holds a site's datasets: the operator's rules, what the operator has approved, and the record of what ran."""
