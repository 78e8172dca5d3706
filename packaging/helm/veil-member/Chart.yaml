apiVersion: v2
name: veil-member
description: One namespace of a Kubernetes cluster as one node of Veil
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.31.0-0"
