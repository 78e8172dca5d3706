"""The coordinator of a shard opens rounds, offers replicas, appends leaves to the log and hears renewals."""
