{{/* Names are fixed, because a cluster has one virtual node. */}}

{{/* The pod of the virtual node and of its removal. It ends within the container, so that each can add fields there. */}}
{{- define "veil.pod" -}}
serviceAccountName: veil-virtual-node
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") .Values.nodeSelector | toJson }}
tolerations:
  {{- /* It has to run on another machine before Kubernetes evicts the Pods of its silent Node. */}}
  {{- range list "not-ready" "unreachable" }}
  - { key: node.kubernetes.io/{{ . }}, operator: Exists, effect: NoExecute, tolerationSeconds: 60 }
  {{- end }}
  {{- range .Values.tolerations }}
  - {{ toJson . }}
  {{- end }}
volumes:
  - { name: tmp, emptyDir: { medium: Memory, sizeLimit: 4Mi } }
  - name: secrets
    projected:
      sources:
        - secret: { name: veil-virtual-node }
        - secret: { name: {{ .Values.veil.kubeconfigSecret | quote }}, items: [{ key: kubeconfig, path: kubeconfig }] }
  {{- range .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
containers:
  - name: virtual-node
    image: {{ .Values.image | quote }}
    imagePullPolicy: {{ .Values.imagePullPolicy }}
    resources: {{ toJson .Values.resources }}
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: { drop: [ALL] }
    env:
      - { name: CHART_VALUES, value: {{ toJson .Values | replace "$" "$$" | quote }} }
      - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
      - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
      {{- range .Values.extraEnv }}
      - {{ toJson . }}
      {{- end }}
    volumeMounts:
      - { name: tmp, mountPath: /tmp }
      - { name: secrets, mountPath: /etc/veil, readOnly: true }
      {{- range .Values.extraVolumeMounts }}
      - {{ toJson . }}
      {{- end }}
{{- end }}

{{- define "veil.subjects" -}}
subjects: [{ kind: ServiceAccount, name: veil-virtual-node, namespace: {{ .Release.Namespace | quote }} }]
{{- end }}
