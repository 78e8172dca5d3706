"""Talks to Git servers: lists refs, fetches one commit in a child process, and checks its signature."""
