# The image of docker/Dockerfile.node, in a registry that the nodes reach.
# This may also be {repository: NAME, tag: TAG}, as with --set image.repository=NAME,image.tag=TAG, and may then have a
# digest too. The default is coordfs-node, with the chart's appVersion as its tag.
# image: registry.example.com/coordfs-node:1
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# A Secret with the keys "secret" and "http-token". If this is empty, the servers make one with the name of the release.
existingSecret: ""

# Each of these namespaces gets a claim, by which its pods mount the tree. Helm never deletes a claim.
claims: [default]
claimName: "" # that of the release

# Servers with empty volumes found no cluster, but wait for `coordctl restore`. This changes nothing for servers that have data.
restore: false

backup:
  claim: "" # a claim of yours in the release's namespace; with it, a CronJob saves backups there
  schedule: "30 2 * * *"
  keep: 30 # the newest ones; the others are removed after a backup has succeeded
  deadlineSeconds: 3600 # a Job that takes longer, or cannot start, has failed
  ca: "" # the output of `coordctl ca`, with which the Job uses https; not needed with servers.tlsSecret
  resources:
    requests: {cpu: 100m, memory: 512Mi}

servers:
  replicas: 3 # or 5
  options: [] # of coordd(8)
  updateStrategy: RollingUpdate # or OnDelete: a server changes only when you delete its pod
  tlsSecret: "" # a Secret with tls.crt, tls.key and ca.crt, for the name RELEASE.NAMESPACE.svc; plain HTTP is then refused
  storage: 10Gi
  storageClass: "" # the default one
  resources:
    requests: {cpu: 100m, memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  affinity: {} # replaces the preference for different nodes and zones
  priorityClassName: ""
  podLabels: {}
  podAnnotations: {}
  extraVolumes: [] # such as for the files that options name
  extraVolumeMounts: []

clients:
  connect: [] # servers of another release, such as [coordfs-1, coordfs-2, coordfs-3]; this release then has none
  tokenSecret: "" # a Secret with a client token in the key "token"; needed with connect
  options: [] # of coordd(8), such as --ttl=1m in place of the chart's 30s
  # On each Kubernetes node: the directory with the tree and the socket, and the client's own directory.
  # The defaults are /run/NAMESPACE.RELEASE and /var/lib/NAMESPACE.RELEASE.
  sharedPath: ""
  dataPath: ""
  resources:
    requests: {cpu: 50m, memory: 320Mi} # 64Mi more than --cache-size, which is 256M by default
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]
  affinity: {}
  # A client that is preempted takes the tree from its node. Some clusters, such as GKE, allow this class only in a
  # namespace that has a ResourceQuota for it.
  priorityClassName: system-node-critical
  podLabels: {}
  podAnnotations: {}
  extraVolumes: []
  extraVolumeMounts: []

# A PodMonitor for the servers, and a PrometheusRule with alerts.yml. They need the Prometheus operator.
podMonitor:
  enabled: false
  labels: {} # by which your Prometheus selects both
  # A Secret whose key "token" has an HTTP token of the role read. If this is empty, the servers make RELEASE-metrics.
  tokenSecret: ""

# Lets only the pods of coordfs in this namespace reach the servers, and these peers, as in the `from` of a NetworkPolicy.
networkPolicy:
  enabled: false
  clients: [] # port 7101: clients in other namespaces, or outside Kubernetes
  http: [] # port 8081: Prometheus, and other users of the HTTP API

# `helm test` makes names with these prefixes, as the user 900. A token with rules needs `write` for them.
testPrefixes: {locks: "", queues: "", cache: ""}
