apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-words
data:
  word: {{ .Values.word }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-login
stringData:
  password: hunter2
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector:
    app.kubernetes.io/instance: {{ .Release.Name }}
  ports:
    - port: 80
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  labels:
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/instance: {{ .Release.Name }}
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: {{ .Release.Name }}
      annotations:
        checksum/config: {{ .Values.word | sha256sum }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: shop
          image: veil.dev/busybox:1
          command: [/bin/sh, -c, "trap 'exit 0' TERM; echo $WORD and $PASSWORD; while true; do sleep 0.2; done"]
          env:
            - name: WORD
              valueFrom: { configMapKeyRef: { name: "{{ .Release.Name }}-words", key: word } }
            - name: PASSWORD
              valueFrom: { secretKeyRef: { name: "{{ .Release.Name }}-login", key: password } }
          resources:
            requests: { cpu: 20m, memory: 16Mi }
