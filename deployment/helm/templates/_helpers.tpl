{{- define "parley.name" -}}
{{ .Release.Name }}{{ if not (contains "parley" .Release.Name) }}-parley{{ end }}
{{- end }}

{{/* The DNS name with the addresses of all nodes, ready or not. */}}
{{- define "parley.members" -}}
{{ include "parley.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "parley.labels" -}}
app.kubernetes.io/name: parley
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "parley.nodeLabels" -}}
{{ include "parley.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* The fields that the pods of nodes and backups share. */}}
{{- define "parley.podDefaults" -}}
{{- /* A Service named redis or websocket would set REDIS_PORT or WEBSOCKET_PORT. */ -}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. A backup or restore also holds the state in memory. */}}
{{- define "parley.containerDefaults" -}}
image: "{{ .Values.image.repository }}:{{ include "parley.string" (.Values.image.tag | default .Chart.AppVersion) }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{ toJson .Values.resources }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* With these variables, `parley` finds the nodes and signs its own tokens. */}}
{{- define "parley.accessEnv" -}}
- name: CLUSTER_KEY
  valueFrom:
    secretKeyRef:
      name: {{ .Values.existingSecret | default (print (include "parley.name" .) "-key") | quote }}
      key: CLUSTER_KEY
- name: PARLEY_HTTP_NODES
  value: http{{ if include "parley.requiresTLS" . }}s{{ end }}://{{ include "parley.members" . }}:8000
{{- if include "parley.requiresTLS" . }}
- {name: PARLEY_CA, value: /tls/ca.crt}
{{- end }}
{{- end }}

{{/* Helm reads the numbers in a file as floats, and would print 2592000 as 2.592e+06. */}}
{{- define "parley.string" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}
