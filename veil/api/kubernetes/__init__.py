"""Shows Veil's objects in the forms that Kubernetes' clients expect: Pods, tables, discovery, OpenAPI."""
