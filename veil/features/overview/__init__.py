"""A node shows the cluster at a glance, and accepts the approvals that its operator has opened to the API."""
