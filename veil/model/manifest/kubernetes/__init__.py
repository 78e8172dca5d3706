"""Translates Kubernetes' kinds (Deployment, Job, Pod …) to Veil's, and back."""
