# docs/operating/Kubernetes.md explains how to use these values.

# An image built from Dockerfile.node.
image:
  repository: localhost/parley
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# A later change also needs `parley cluster add` or `remove`: docs/operating/Kubernetes.md#grow-and-shrink.
replicas: 3

# A Secret with the entry CLUSTER_KEY, 64 hex digits. Without one, the chart generates a key.
existingSecret: ""

# Variables from docs/reference/Settings.md. Changing one restarts the nodes.
settings:
  ACCESS: closed
  BIND: 0.0.0.0:7000

# Each node's volume. Kubernetes does not allow changing these values after the installation.
storage:
  size: 10Gi
  # Empty for the default class.
  className: ""

# The default STATE_LIMIT and CLIENT_MEMORY fit this limit: docs/operating/Capacity.md#memory.
resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 2Gi}

# The Service for clients.
service:
  type: ClusterIP
  annotations: {}

tls:
  # A Secret with the entries tls.crt and tls.key.
  secret: ""
  # Whether closed nodes refuse tokens without TLS; the Secret then also needs ca.crt. The default is true,
  # but a release that already has a certificate keeps its value: docs/operating/Kubernetes.md#tls.
  required: null

backup:
  # An existing PersistentVolumeClaim. Naming one enables the CronJob.
  claim: ""
  schedule: "0 3 * * *"
  timeZone: Etc/UTC
  keepDays: 30
  # A backup that hangs would block all later ones.
  activeDeadlineSeconds: 43200

restore:
  # The PersistentVolumeClaim with the backup from which a new release starts.
  claim: ""
  # A file on that volume, or a directory for its newest backup.
  path: ""

# For the Prometheus Operator.
monitoring:
  enabled: false
  # A Secret whose entry `token` may read `node*:`.
  tokenSecret: ""
  # Alerting rules: --set-file monitoring.alerts=deployment/monitoring/alerts.yml
  alerts: ""
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}

# With `required`, two nodes never share a machine. With `preferred`, they may. The default is `required`,
# but a running release keeps its value.
antiAffinity: ""
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

# The pause between two restarts of a rollout. A node that fails during it stops the rollout.
minReadySeconds: 10
# Refuses upgrades that would stop a member which the cluster still needs.
upgradeChecks: true
clusterDomain: cluster.local

# Set the three IDs to null if your platform assigns them.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

podAnnotations: {}
podLabels: {}
# Needed only to accept the tokens of service accounts: docs/building/Access.md#issuer-files.
automountServiceAccountToken: false
# For settings from Secrets, and for files such as those of ACCESS_ISSUERS.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
