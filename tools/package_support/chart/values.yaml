image:
  # Where you have pushed the image. It must be set.
  repository: ""
  # If empty, the version of the chart.
  tag: ""
  pullSecrets: []

# The Secret with the keys `password` and `cluster-secret`. If empty, it is named as the release.
secretName: ""

# false: a replica set, in which each member has all keys. true: a cluster of machines, in which each
# key is on three members, so more members hold more keys. A set can become a cluster, but not go back.
machines: false

# At least 3. Before you lower it, run `syntropy cluster remove` for the last members.
members: 3

# Both the request and the limit of a member. Its caches take half of it.
memory: 2Gi
# The request of a member. There is no limit, because a throttled primary is replaced.
cpu: 500m

# The volume of each member. Kubernetes can't change these values after the installation.
storage:
  size: 20Gi
  className: ""

zones:
  # Members spread over zones. With true, a member waits until it can.
  required: false
  # The label of a node that names its zone. A member gets the value as `availability-zone`.
  topologyKey: topology.kubernetes.io/zone
  # Before Kubernetes 1.35, and for another label, a member asks the API server for its node's label.
  # That takes a ClusterRole. With false there is none, and the zone is the label of the pod, if it has one.
  readNodes: true

tls:
  # A Secret with tls.crt, tls.key and ca.crt. If it is set, all ports but that of the probes use TLS.
  # The certificate must have the names RELEASE and *.RELEASE-members.NAMESPACE.svc.
  secretName: ""
  # Whether clients must show a certificate too.
  authClients: false

backup:
  # s3://BUCKET/FOLDER. If empty, there are no backups. A cluster needs `syntropy backup archive` instead.
  to: ""
  keepDays: 7
  # A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID,
  # AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
  secretName: ""
  # A Secret whose key `key` encrypts the backups.
  encryptionSecretName: ""

serviceAccount:
  # For a web identity, such as eks.amazonaws.com/role-arn.
  annotations: {}

metrics:
  # Makes a PodMonitor, which needs the Prometheus operator. The pods have prometheus.io annotations too.
  podMonitor: false

# Further options of the server, such as `maxclients: 20000`.
options: {}

nodeSelector: {}
tolerations: []
