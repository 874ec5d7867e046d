{{- $name := include "parley.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ include "parley.pod" . | fromYaml | toJson | sha256sum | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-members
  # A member's number is the end of its pod's name.
  ordinals: {start: 1}
  # No node becomes ready without the others.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "parley.nodeLabels" . | nindent 6 }}
  template: {{- include "parley.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
---
# The cluster stores its members' addresses, so only a node that lists nobody else must restart after a change.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
data:
  PEERS: >-
    {{- range until (int .Values.replicas) }}
    {{ add1 . }}={{ $name }}-{{ add1 . }}.{{ include "parley.members" $ }}:7000
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "parley.nodeLabels" . | nindent 6 }}
