{{/* The defaults that depend on the running release, so that an upgrade changes nothing by itself.
`helm template` cannot look that up, and gets those of a new release. Booleans are "true" or empty. */}}

{{/* The pod spec of the running release, as JSON; {} if there is none. */}}
{{- define "parley.runningPod" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "parley.name" .) | dig "spec" "template" "spec" dict | toJson }}
{{- end }}

{{/* A container's `env` as a JSON object. A value from a Secret or ConfigMap is empty. */}}
{{- define "parley.envByName" -}}
{{- $values := dict }}
{{- range . }}{{ $_ := set $values .name (.value | default "" | toString) }}{{ end }}
{{- toJson $values }}
{{- end }}

{{- define "parley.runningEnv" -}}
{{- $env := list }}
{{- range (include "parley.runningPod" . | fromJson).containers }}
  {{- if eq .name "node" }}{{ $env = .env }}{{ end }}
{{- end }}
{{- include "parley.envByName" $env }}
{{- end }}

{{/* The variables that `settings` and `extraEnv` give the nodes. */}}
{{- define "parley.givenEnv" -}}
{{- $env := list }}
{{- range $name, $value := .Values.settings }}
  {{- if not (kindIs "invalid" $value) }}{{ $env = append $env (dict "name" $name "value" $value) }}{{ end }}
{{- end }}
{{- include "parley.envByName" (concat $env (.Values.extraEnv | default list)) }}
{{- end }}

{{/* Whether nodes with these variables require tokens. A mode that the chart cannot see counts as closed. */}}
{{- define "parley.isClosed" -}}
{{ if not (has (get . "ACCESS" | lower) (list "open" "watch")) }}true{{ end }}
{{- end }}

{{/* The value of TLS_REQUIRED, or nothing if the nodes have no choice. */}}
{{- define "parley.tlsSetting" -}}
{{- $given := include "parley.givenEnv" . | fromJson }}
{{- $running := include "parley.runningEnv" . | fromJson }}
{{- if .Values.tls.required -}}
1
{{- else if and (include "parley.isClosed" $given) (or .Values.tls.secret (hasKey $given "TLS_CERT")) }}
  {{- $acceptsPlain := and (include "parley.isClosed" $running) (hasKey $running "TLS_CERT") (ne (get $running "TLS_REQUIRED") "1") }}
  {{- if or (kindIs "bool" .Values.tls.required) $acceptsPlain }}0{{ else }}1{{ end }}
{{- end }}
{{- end }}

{{- define "parley.requiresTLS" -}}
{{ if eq (include "parley.tlsSetting" .) "1" }}true{{ end }}
{{- end }}

{{- define "parley.antiAffinity" -}}
{{- $running := include "parley.runningPod" . | fromJson }}
{{- if .Values.antiAffinity }}
  {{- .Values.antiAffinity }}
{{- else if and $running (not (dig "affinity" "podAntiAffinity" "requiredDuringSchedulingIgnoredDuringExecution" list $running)) -}}
preferred
{{- else -}}
required
{{- end }}
{{- end }}

{{/* `settings` as JSON. A release that has these limits keeps them as 0, because the nodes of 1.3.0
would delete chat history without them, should the image be rolled back. */}}
{{- define "parley.settings" -}}
{{- $settings := deepCopy .Values.settings }}
{{- $given := include "parley.givenEnv" . | fromJson }}
{{- $running := include "parley.runningEnv" . | fromJson }}
{{- range list "HISTORY_COUNT" "HISTORY_BYTES" "ROOM_LIMIT" }}
  {{- if and (hasKey $running .) (not (hasKey $settings .)) (not (hasKey $given .)) }}{{ $_ := set $settings . 0 }}{{ end }}
{{- end }}
{{- toJson $settings }}
{{- end }}
