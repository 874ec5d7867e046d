{{- if .Values.monitoring.enabled -}}
{{- $name := include "parley.name" . -}}
{{- $labels := merge (dict) .Values.monitoring.labels (include "parley.labels" . | fromYaml) -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "parley.nodeLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: client
      interval: 15s
      {{- if include "parley.requiresTLS" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "parley.members" . }}
        ca: {secret: {name: {{ quote .Values.tls.secret }}, key: ca.crt}}
      {{- end }}
      {{- if .Values.monitoring.tokenSecret }}
      authorization:
        credentials: {name: {{ quote .Values.monitoring.tokenSecret }}, key: token}
      {{- else if eq (toString .Values.settings.ACCESS) "closed" }}
      {{- fail "Set monitoring.tokenSecret: the nodes require a token for their metrics." }}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: parley}
        - {action: replace, targetLabel: service, replacement: {{ $name }}}
        # A pod's address changes with each restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- with .Values.monitoring.alerts }}
{{- $groups := (fromYaml .).groups | required "monitoring.alerts must be the content of a rule file: pass it with --set-file." }}
{{- /* The rules are written for one cluster, so each metric gets a selector for this release. */}}
{{- $selected := printf "${1}{namespace=%q,service=%q}" $.Release.Namespace $name }}
{{- range $groups }}
  {{- range .rules }}
    {{- $_ := set . "expr" (regexReplaceAll `\b(parley_\w+|up)\b` .expr $selected | replace "}{" ",") }}
    {{- $_ := set . "labels" (merge (dict "namespace" $.Release.Namespace "service" $name) (.labels | default dict)) }}
  {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $labels }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- end }}
