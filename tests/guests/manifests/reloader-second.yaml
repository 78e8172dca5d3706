apiVersion: v1
kind: ConfigMap
metadata: {name: rules}
data: {rules.yaml: "rule: second"}
