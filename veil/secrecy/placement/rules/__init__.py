"""Holds the rules that every node computes alike: who coordinates, who is asked, how nodes score, what a decision means."""
