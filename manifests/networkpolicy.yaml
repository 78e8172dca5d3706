# The store accepts only http from its front end. The rest of the namespace stays open.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: store
spec:
  podSelector:
    matchLabels:
      app: store
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app: front
      ports:
        - port: http
