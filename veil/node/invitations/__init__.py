"""A node takes the requests of the machines that its operator has invited."""
