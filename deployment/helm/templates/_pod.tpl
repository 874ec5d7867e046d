{{/* A node's pod. It must not depend on `replicas`, so that scaling restarts no node. */}}
{{- define "parley.pod" -}}
{{- $labels := include "parley.nodeLabels" . | fromYaml -}}
metadata:
  labels: {{ merge (dict) $labels .Values.podLabels | toJson }}
  annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "node") .Values.podAnnotations | toJson }}
spec:
  {{- include "parley.podDefaults" . | nindent 2 }}
  automountServiceAccountToken: {{ .Values.automountServiceAccountToken }}
  terminationGracePeriodSeconds: {{ add 25 (int .Values.settings.DRAIN_TIME | default 5) }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints: {{ toJson . }}
  {{- end }}
  affinity:
    podAntiAffinity:
      {{- if eq (include "parley.antiAffinity" .) "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {{ toJson $labels }}}
      {{- end }}
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector: {matchLabels: {{ toJson $labels }}}
        {{- end }}
  {{- if .Values.restore.claim }}
  initContainers:
    - name: restore
      {{- include "parley.containerDefaults" . | nindent 6 }}
      env:
        - {name: BACKUP, value: {{ print "/backups/" .Values.restore.path | quote }}}
      command:
        - sh
        - -ec
        - |
          [ ! -e /data/restored ] || exit 0
          [ ! -d "$BACKUP" ] || for file in "$BACKUP"/*.backup; do BACKUP=$file; done
          if [ ! -f "$BACKUP" ]; then
              echo "There is no $BACKUP. Set restore.path to one of these:"
              cd /backups && ls -d */*.backup
              exit 1
          fi
          echo "Restoring $BACKUP"
          parley restore "$BACKUP" --data-dir /data/node
          touch /data/restored
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: tmp, mountPath: /tmp}
        - {name: backups, mountPath: /backups, readOnly: true}
  {{- end }}
  containers:
    - name: node
      {{- include "parley.containerDefaults" . | nindent 6 }}
      command: [parley-node]
      env:
        {{- include "parley.accessEnv" . | nindent 8 }}
        - name: NODE_ID
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: PEERS
          valueFrom: {configMapKeyRef: {name: {{ include "parley.name" . }}-members, key: PEERS}}
        - {name: DATA_DIR, value: /data/node}
        - {name: PORT, value: "8000"}
        - {name: PARLEY_NODES, value: "ws://localhost:8000"}
        {{- if .Values.tls.secret }}
        - {name: TLS_CERT, value: /tls/tls.crt}
        - {name: TLS_KEY, value: /tls/tls.key}
        {{- end }}
        {{- with include "parley.tlsSetting" . }}
        - {name: TLS_REQUIRED, value: {{ quote . }}}
        {{- end }}
        {{- range $name, $value := include "parley.settings" . | fromJson }}
        {{- if not (kindIs "invalid" $value) }}
        - {name: {{ quote $name }}, value: {{ include "parley.string" $value | quote }}}
        {{- end }}
        {{- end }}
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - {name: client, containerPort: 8000}
        - {name: peer, containerPort: 7000}
      # The probes need no token, and so no TLS.
      # /health also succeeds while the node loads its data, so no startup probe is needed.
      livenessProbe:
        httpGet: {path: /health, port: client}
        timeoutSeconds: 5
        failureThreshold: 6
      # It takes three failures, so an election does not remove the nodes from the Service.
      readinessProbe:
        httpGet: {path: /ready, port: client}
        periodSeconds: 2
        timeoutSeconds: 2
      # New connections keep arriving until every machine has removed the pod from the Service.
      lifecycle:
        preStop: {sleep: {seconds: 5}}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: tmp, mountPath: /tmp}
        {{- if .Values.tls.secret }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    {{- with .Values.tls.secret }}
    - name: tls
      secret:
        secretName: {{ quote . }}
        defaultMode: 0440
        items:
          - {key: tls.crt, path: tls.crt}
          - {key: tls.key, path: tls.key}
          {{- if include "parley.requiresTLS" $ }}
          - {key: ca.crt, path: ca.crt}
          {{- end }}
    {{- end }}
    {{- with .Values.restore.claim }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}, readOnly: true}}
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
