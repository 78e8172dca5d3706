apiVersion: v2
name: veil-virtual-node
description: A Veil cluster as one node of Kubernetes
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.31.0-0"
