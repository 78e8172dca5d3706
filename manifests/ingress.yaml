# The store of service.yaml, as a web site. Its DNS name points to the home nodes of the namespace.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: store
spec:
  rules:
    - host: store.example.org
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: front
                port:
                  number: 80
