apiVersion: v1
kind: Service
metadata:
  name: {{ include "parley.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "parley.nodeLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 8000}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "parley.name" . }}-members
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "parley.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # The nodes must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "parley.nodeLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 8000}
    - {name: peer, port: 7000}
