# See docs/operations/kubernetes.md.

# The number of voters. Change it with `helm upgrade`, never with `kubectl scale`.
replicaCount: 3

# Lets an upgrade restart the pods while one of them is down. That can cost the quorum.
allowDegradedUpgrade: false

image:
  repository: ghcr.io/rookeeper/rookeeper
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Both are part of the members' host names, and cannot change after the installation.
fullnameOverride: ""
clusterDomain: cluster.local

# How long the cluster's DNS may cache a pod's old address. A new pod is not ready before then,
# unless every other voter has reached it.
dnsCacheSeconds: 30

# Keys of zoo.cfg. The chart refuses those that it sets itself.
config:
  tickTime: 2000
  initLimit: 10
  syncLimit: 5
  autopurge.purgeInterval: 1
  autopurge.snapRetainCount: 3
  4lw.commands.whitelist: srvr,mntr

# The rules of docs/operations/client-limits.md, one per line. A change restarts no pod.
clientLimits: ""

auth:
  # A Secret whose key `password` is the super user's password. By default the chart creates one.
  # Set this if the chart is rendered without access to the cluster, as by Argo CD.
  existingSecret: ""

# Each Secret has the keys tls.crt, tls.key and ca.crt. Naming one turns TLS on.
tls:
  client:
    secretName: ""
    # Whether clients must have a certificate: need, want or none.
    clientAuth: need
    # Keep port 2181 open beside port 2281.
    allowPlaintext: false
  quorum:
    # Its CA must not issue client certificates.
    secretName: ""
    # In a running ensemble, upgrade to accept, then to prefer, and then to require.
    mode: require

persistence:
  size: 8Gi
  # The default is the cluster's default class.
  storageClass: ""
  # A second volume for the transaction logs.
  dataLog:
    enabled: false
    size: 8Gi
    # The default is the class above.
    storageClass: ""

# The server refuses writes that grow the tree at 80% of the memory limit.
resources:
  requests:
    cpu: 100m
    memory: 512Mi
  limits:
    memory: 512Mi

service:
  type: ClusterIP
  annotations: {}

# One member per node: preferred, required or none.
antiAffinity: preferred
nodeAffinity: {}
topologySpreadConstraints: []
podAnnotations: {}

# Containers of the servers' pods. They can mount the volumes `data` and `datalog`, and extraVolumes.
initContainers: []
sidecars: []

# Each probe also takes initialDelaySeconds.
startupProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 60}
livenessProbe: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
readinessProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 5}
# A deleted pod serves for half of this time, and at most 10 seconds, before its server stops.
terminationGracePeriodSeconds: 30

# Labels of all objects and pods, except the volume claims.
commonLabels: {}

podDisruptionBudget:
  enabled: true

networkPolicy:
  # Admits only the ensemble's own pods to the quorum, election and admin ports.
  enabled: true
  # The peers that may reach the client ports and the metrics port. An empty list admits all.
  clients: []
  scrapers: []

metrics:
  # Serve Prometheus metrics on port 7000.
  enabled: false
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"

scaling:
  # The time for adding or removing members. Keep it below Helm's --timeout.
  timeoutSeconds: 240
  # The job that runs before an upgrade, when the objects that the upgrade creates do not exist yet.
  before:
    # An existing ServiceAccount. The default is the namespace's, not serviceAccountName.
    serviceAccountName: ""
    # The names of extraVolumes that this job replaces with empty directories.
    emptyVolumes: []

backup:
  enabled: false
  # An existing PersistentVolumeClaim for the archives.
  claimName: ""
  schedule: "0 3 * * *"
  # The number of archives to keep.
  keep: 7
  # For how long the job tries again if no member gives a snapshot.
  retrySeconds: 120
  timeoutSeconds: 3600

# Fills the empty volume of a release with replicaCount=1.
restore:
  claimName: ""
  # An archive or a dataDir on that claim.
  path: ""
  # Options of `rookeeper restore`, such as --epoch=30000.
  args: []

# Makes volumes that were copied from another release an ensemble of their own.
adoptClonedVolumes: false

# Annotations of the scaling and backup jobs, and of their pods.
jobAnnotations: {}
jobPodAnnotations: {}

# The resources of the scaling and backup jobs.
jobResources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

# The rest applies to the servers and the jobs.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Shared with a parent chart. The chart reads imageRegistry, imagePullSecrets, storageClass and
# defaultStorageClass.
global: {}
