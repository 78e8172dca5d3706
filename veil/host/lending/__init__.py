"""Holds the terms on which a node lends its machine, and decides which guests have to leave."""
