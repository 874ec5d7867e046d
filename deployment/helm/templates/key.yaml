{{- if not .Values.existingSecret }}
{{- $name := include "parley.name" . }}
{{- $key := lookup "v1" "Secret" .Release.Namespace (print $name "-key") | dig "data" "CLUSTER_KEY" "" }}
{{- if and (not $key) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- fail (printf "The Secret %s-key is missing, and nodes with a new key could not reach the running ones. Set existingSecret to a Secret with their CLUSTER_KEY." $name) }}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-key
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
# `helm template` cannot look up the key, and generates another. Applying that must fail.
immutable: true
data:
  CLUSTER_KEY: {{ $key | default (randBytes 32 | sha256sum | b64enc) }}
{{- end }}
