"""Works out what Services, Ingresses and NetworkPolicies mean for the workloads of a namespace."""
