# See docs/kubernetes.md in the repository.

image:
  # Both are required. Build the image from the repository's Dockerfile, and push it to your registry.
  repository: ''
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The number of signer pods. Those of the first installation are the network's signers. Any that you add later only observe until
# you add them with `gossip-price members add`.
signers: 4

# Sign simulated prices, which need no exchange. "-simulated" is appended to the network's name.
simulate: false

# Run one member of an existing network instead of a whole network. `signers` is then ignored.
join:
  # The Secret that contains the invitation, and the key under which it is stored.
  existingSecret: ''
  secretKey: invitation
  # The name under which the other members see this node. It defaults to the name of the release.
  name: ''

# Write to an external database instead of running Postgres.
database:
  # The Secret that contains the connection URL, and the key under which it is stored.
  existingSecret: ''
  secretKey: url

# Environment variables for all nodes. They take precedence over those that the chart sets. For example:
#
#   GP_FETCHPRICEINTERVAL: 60
#   GP_PAIRS: [ETH-USD, BTC-USD]
#   GP_RPC: { valueFrom: { secretKeyRef: { name: ethereum, key: url } } }
env: {}

# Additional volumes for all nodes, for variables that refer to a file. Give a Secret `defaultMode: 0440`.
extraVolumes: []
extraVolumeMounts: []

# The resources of each node. There is no CPU limit, because it would mainly slow down startup.
resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 512Mi }

# The volume of each node. An empty storageClass selects the cluster's default. Neither value can be changed after installation.
persistence:
  size: 2Gi
  storageClass: ''

# The single Postgres that runs unless there is an external database.
postgres:
  image: postgres:17
  resources:
    requests: { cpu: 100m, memory: 256Mi }
  persistence:
    size: 10Gi
    storageClass: ''

# These apply to all pods.
podAnnotations: {}
nodeSelector: {}
tolerations: []
