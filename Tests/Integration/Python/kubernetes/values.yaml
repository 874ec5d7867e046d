# The values that no command of docs/operating/Kubernetes.md sets. Kubernetes must accept the result.
image: {tag: 20260301}
imagePullSecrets: [{name: registry}]
settings: {HISTORY_AGE: 2592000, ROOM_LIMIT: null, BIND: "[::]:7000", DRAIN_TIME: 60}
storage: {className: fast}
service: {type: NodePort, annotations: {team: shop}}
backup: {claim: backups}
nodeSelector: {disk: ssd}
tolerations: [{key: storage, operator: Exists}]
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
    labelSelector: {matchLabels: {team: shop}}
priorityClassName: high
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
podAnnotations: {team: shop}
podLabels: {team: shop}
extraEnv: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: redis, key: password}}}]
extraVolumes: [{name: issuers, configMap: {name: issuers}}]
extraVolumeMounts: [{name: issuers, mountPath: /issuers}]
