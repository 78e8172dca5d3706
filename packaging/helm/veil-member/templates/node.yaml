{{- /* `helm upgrade --reuse-values` from an older chart has no `invitation`. */}}
{{- $invitation := dig "secret" "" (default dict .Values.invitation) }}
{{- if and $invitation (or .Values.registry .Values.operator.secret) }}
  {{- fail "an invitation names the cluster, and its node makes its own account: leave out registry and operator.secret" }}
{{- end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: veil
  labels: {{- include "veil.labels" "node" | nindent 4 }}
spec:
  replicas: 1
  # One directory has one node.
  strategy: { type: Recreate }
  selector:
    matchLabels: {{- include "veil.labels" "node" | nindent 6 }}
  template:
    metadata:
      labels: {{- include "veil.labels" "node" | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: node
        veil.dev/settings: {{ include (print .Template.BasePath "/settings.yaml") . | sha256sum }}
    spec:
      {{- include "veil.pod" . | nindent 6 }}
      serviceAccountName: veil
      # Only the node gets the token: the gateway reads what strangers' Instances send.
      automountServiceAccountToken: false
      containers:
        - name: node
          {{- include "veil.container" . | nindent 10 }}
          # No init container: it would cost seconds of the lease at each start.
          args:
            - sh
            - -ec
            - |
              {{- if .Values.operator.secret }}
              # Kubernetes lets the group read a Secret's files, and Veil refuses such a key.
              install --mode=600 /run/operator/given/key "$VEIL_OPERATOR_KEYSTORE"
              (umask 077; cat /run/operator/given/passphrase >"$VEIL_KEYSTORE_PASSPHRASE_FILE" 2>/dev/null || true)
              {{- end }}
              {{- if $invitation }}
              mkdir -p "$VEIL_DIR"
              {{- else }}
              [ -e "$VEIL_DIR/node.env" ] || veil node init --name "$VEIL_NODE_NAME"
              {{- end }}
              # Some storage drivers open all files to the group at each mount.
              find "$VEIL_DIR" -ignore_readdir_race -maxdepth 2 -not -type l -perm /077 -exec chmod go= {} +
              {{- if $invitation }}
              # `veil join` writes the file only after an administrator has confirmed the six words.
              [ -e "$VEIL_DIR/node.env" ] || echo "waiting for: kubectl -n {{ .Release.Namespace }} exec -it deploy/veil -- veil join"
              until [ -e "$VEIL_DIR/node.env" ]; do sleep 1; done
              {{- end }}
              exec veil node run
          envFrom:
            - secretRef: { name: veil-settings }
          env:
            # Below the volume's root, which belongs to root and may hold lost+found.
            - { name: VEIL_DIR, value: /var/lib/veil/node }
            # The one that `veil join` writes has the organisation's namespace.
            - { name: VEIL_KUBECONFIG, value: /var/lib/veil/node/{{ if not $invitation }}api/{{ end }}kubeconfig }
            - { name: VEIL_NODE_NAME, value: {{ .Values.name | quote }} }
            - { name: VEIL_RUNTIME, value: kubernetes }
            # The node dials out only. On the loopback it publishes no address, so the pod's address stays unknown.
            - { name: VEIL_LIBP2P_LISTEN, value: /ip4/127.0.0.1/tcp/4001 }
            - { name: VEIL_LIBP2P_ANNOUNCE, value: "" }
            - { name: VEIL_API_LISTEN, value: "0.0.0.0:6443" }
            - { name: VEIL_API_NAMES, value: 127.0.0.1 }
            {{- if .Values.operator.secret }}
            - { name: VEIL_OPERATOR_KEYSTORE, value: /run/operator/own/key }
            - { name: VEIL_KEYSTORE_PASSPHRASE_FILE, value: /run/operator/own/passphrase }
            {{- end }}
            - { name: VEIL_KUBERNETES_IMAGE, value: {{ .Values.image | quote }} }
            - { name: VEIL_KUBERNETES_IMAGE_PULL_SECRETS, value: {{ join "," .Values.imagePullSecrets | quote }} }
            - { name: VEIL_KUBERNETES_GATE_IMAGE, value: {{ default "" .Values.gateImage | quote }} }
            - { name: VEIL_KUBERNETES_INSTANCE_PRIORITY, value: {{ .Values.priorityClasses.instance | quote }} }
            - { name: VEIL_KUBERNETES_PLACEHOLDER_PRIORITY, value: {{ .Values.priorityClasses.placeholder | quote }} }
            - { name: VEIL_KUBERNETES_STORAGE_CLASSES, value: {{ join "," .Values.storageClasses | quote }} }
            - { name: VEIL_KUBERNETES_RUNTIME_CLASSES, value: {{ join "," .Values.runtimeClasses | quote }} }
            - { name: VEIL_KUBERNETES_GPU_RESOURCE, value: {{ .Values.gpuResource | quote }} }
            - { name: VEIL_KUBERNETES_CLOSED, value: {{ join "," .Values.network.closed | quote }} }
            - { name: VEIL_KUBERNETES_SERVICES, value: {{ .Values.network.services | quote }} }
            - { name: VEIL_NETWORK_ALLOW, value: {{ join "," .Values.network.allow | quote }} }
          ports:
            - { name: api, containerPort: 6443 }
          {{- if $invitation }}
          # The node listens once it has joined, which can take days, and a restart would end `veil join`.
          # So the pod is ready while it waits, and only a node that listens can fail the liveness probe.
          startupProbe:
            exec:
              command: [bash, -c, '[ ! -e "$VEIL_DIR/node.env" ] || : </dev/tcp/127.0.0.1/6443']
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            exec:
              command:
                - python
                - -c
                - |
                  import contextlib, http.client, ssl
                  api = http.client.HTTPSConnection("127.0.0.1", 6443, context=ssl._create_unverified_context())
                  with contextlib.suppress(ConnectionRefusedError):
                      api.request("GET", "/livez")
                      assert api.getresponse().status == 200
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          {{- else }}
          # The node listens once it has reached the chain, and a restart would not bring the chain back: it gets an hour.
          startupProbe:
            httpGet: { scheme: HTTPS, port: api, path: /livez }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          # No readiness probe: /readyz fails until an administrator has approved the node, which an install cannot wait for.
          livenessProbe:
            httpGet: { scheme: HTTPS, port: api, path: /livez }
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          {{- end }}
          resources: {{ toJson .Values.node.resources }}
          volumeMounts:
            - { name: directory, mountPath: /var/lib/veil }
            - { name: tmp, mountPath: /tmp }
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- if $invitation }}
            - { name: invitation, mountPath: /run/invitation, readOnly: true }
            {{- end }}
            {{- if .Values.operator.secret }}
            - { name: operator-given, mountPath: /run/operator/given, readOnly: true }
            - { name: operator-own, mountPath: /run/operator/own }
            {{- end }}
        - name: gateway
          {{- include "veil.container" . | nindent 10 }}
          args: [python, -m, veil.services.carrier.gateway, /var/lib/veil/node]
          # It dials other members, and gets no other setting.
          env:
            {{- range list "HTTPS_PROXY" "NO_PROXY" }}
            - { name: {{ . }}, valueFrom: { secretKeyRef: { name: veil-settings, key: {{ . }}, optional: true } } }
            {{- end }}
          resources: {{ toJson .Values.gateway.resources }}
          volumeMounts:
            - { name: directory, mountPath: /var/lib/veil }
      volumes:
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
        - { name: directory, persistentVolumeClaim: { claimName: veil-node } }
        - { name: tmp, emptyDir: {} }
        {{- with $invitation }}
        - { name: invitation, secret: { secretName: {{ . | quote }}, defaultMode: 0440, optional: true } }
        {{- end }}
        {{- with .Values.operator.secret }}
        - { name: operator-given, secret: { secretName: {{ . | quote }}, defaultMode: 0440 } }
        - { name: operator-own, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
        {{- end }}
