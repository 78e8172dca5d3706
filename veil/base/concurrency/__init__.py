"""Runs work on asyncio: tasks, queues, retries, deadlines and fair slots."""
