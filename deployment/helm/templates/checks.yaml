{{- /* Refuses values and upgrades that would break the cluster. It creates nothing. */}}
{{- $name := include "parley.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $replicas := int .Values.replicas }}

{{- /* A CronJob's name has at most 52 characters. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" $name) }}
  {{- fail (printf "Choose another release name: %s must start with a letter, have no dots, and be at most 45 characters long." $name) }}
{{- end }}
{{- range keys .Values.settings }}
  {{- if has . (list "NODE_ID" "PEERS" "DATA_DIR" "PORT" "CLUSTER_KEY" "TLS_REQUIRED") }}
    {{- fail (printf "Remove settings.%s: the chart sets this variable. See its values.yaml." .) }}
  {{- else if not (regexMatch "^[A-Z][A-Z0-9_]*$" .) }}
    {{- fail (printf "Write settings.%s as an environment variable: %s." . (snakecase . | upper)) }}
  {{- end }}
{{- end }}
{{- /* Without the port, a single node would not listen for new members. */}}
{{- if not (hasSuffix ":7000" (toString .Values.settings.BIND)) }}
  {{- fail "settings.BIND must have the port 7000, as in [::]:7000." }}
{{- end }}
{{- $given := include "parley.givenEnv" . | fromJson }}
{{- if not (or (hasKey $given "ACCESS") (hasKey $given "CONFIG_FILE")) }}
  {{- fail "Set settings.ACCESS to closed, watch or open. A node without it serves only its own pod." }}
{{- end }}
{{- if include "parley.requiresTLS" . }}
  {{- $alternative := "To accept tokens without TLS, set tls.required=false." }}
  {{- if not .Values.tls.secret }}
    {{- fail (print "Requiring TLS needs tls.secret. " $alternative) }}
  {{- end }}
  {{- /* The pods could not mount it. cert-manager may not have created it yet. */}}
  {{- with (lookup "v1" "Secret" $namespace .Values.tls.secret).data }}
    {{- if not (hasKey . "ca.crt") }}
      {{- fail (printf "Requiring TLS needs ca.crt in the Secret %s. %s" $.Values.tls.secret $alternative) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if .Values.restore.claim }}
  {{- /* One node founds the cluster. The others, and any that loses its volume later, must start empty to join it. */}}
  {{- if ne $replicas 1 }}
    {{- fail "A restore needs replicas=1. Clear restore.claim when you add the other nodes." }}
  {{- else if and .Release.IsInstall (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-1" $name)) }}
    {{- fail (printf "A restore needs a new volume, but data-%s-1 exists. Choose another release name." $name) }}
  {{- end }}
{{- else if and .Release.IsInstall .Values.restore.path }}
  {{- fail "restore.path needs restore.claim, the volume with the backup." }}
{{- end }}

{{- $running := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- if and $running .Values.upgradeChecks }}
  {{- $ready := 0 }}
  {{- $unready := list }}
  {{- range $index := until (int $running.spec.replicas) }}
    {{- $pod := printf "%s-%d" $name (add1 $index) }}
    {{- $isReady := false }}
    {{- range lookup "v1" "Pod" $namespace $pod | dig "status" "conditions" list }}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end }}
    {{- end }}
    {{- if and $isReady (ge $index $replicas) }}
      {{- fail (printf "%s is still a member, but replicas=%d would stop it. To shrink the cluster, first run: kubectl exec -n %s %s-1 -- parley cluster remove %s" $pod $replicas $namespace $name $pod) }}
    {{- else if $isReady }}
      {{- $ready = add1 $ready }}
    {{- else if lt $index $replicas }}
      {{- $unready = append $unready $pod }}
    {{- end }}
  {{- end }}
  {{- /* A rollout does not wait for the pods that it has yet to restart. But an upgrade may be the fix
  for a rollout that is stuck, or for a cluster that is down. */}}
  {{- $restarts := ne (dig "metadata" "annotations" "checksum/pod" "" $running) (include "parley.pod" . | fromYaml | toJson | sha256sum) }}
  {{- if and $restarts $unready $ready (eq $running.status.currentRevision $running.status.updateRevision) }}
    {{- fail (printf "Not ready: %s. Restarting the other nodes now could cost the majority. Repair or replace those first, or set upgradeChecks=false." (join ", " $unready)) }}
  {{- end }}
{{- end }}
