{{- if .Values.backup.claim -}}
{{- $name := include "parley.name" . -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  timeZone: {{ quote .Values.backup.timeZone }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: {{ int .Values.backup.activeDeadlineSeconds }}
      template:
        metadata:
          labels: {{- include "parley.labels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "parley.podDefaults" . | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "parley.containerDefaults" . | nindent 14 }}
              env: {{- include "parley.accessEnv" . | nindent 16 }}
              # A backup that fails deletes no earlier one.
              command:
                - sh
                - -ec
                - |
                  cd /backups
                  mkdir -p {{ $name }}
                  parley backup "{{ $name }}/$(date -u +%Y-%m-%dT%H%M%SZ).backup" --timeout 60s
                  find {{ $name }} -type f -name '*Z.backup*' -mtime +{{ sub .Values.backup.keepDays 1 }} -exec rm {} +
                  ls -l {{ $name }}/*
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tmp, mountPath: /tmp}
                {{- if include "parley.requiresTLS" . }}
                - {name: tls, mountPath: /tls, readOnly: true}
                {{- end }}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}}
            - {name: tmp, emptyDir: {}}
            {{- if include "parley.requiresTLS" . }}
            - {name: tls, secret: {secretName: {{ quote .Values.tls.secret }}, items: [{key: ca.crt, path: ca.crt}]}}
            {{- end }}
{{- end }}
