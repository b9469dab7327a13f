image:
  # Required: where you pushed the image from `npm run package`.
  repository: ""
  # The chart's appVersion by default. May end in @sha256:DIGEST.
  tag: ""
  # Such as [{name: registry}].
  pullSecrets: []

trustDomain: rollcall.internal

# The file of `rollcall apply`, as a mapping or as text from --set-file. The hub applies each change of it, and removes nothing.
fleet:

# Any ids work. Set them to null on OpenShift, which assigns its own.
podSecurityContext:
  runAsUser: 7443
  runAsGroup: 7443
  fsGroup: 7443

hub:
  enabled: true
  # The Secret with the key-encryption key in `kek`. A new hub creates it if it is missing, but only under this name.
  kekSecret: rollcall-kek
  # HOST:PORT at which hosts reach the hub. By default, the Service's name in the cluster.
  address: ""
  # More than one needs PostgreSQL.
  replicas: 1
  database:
    # A PostgreSQL URL without a password. By default, the hub uses SQLite on its data volume.
    url: ""
    # A Secret with the key `password`.
    passwordSecret: ""
  # A Secret with the receivers of notifications in `url`. Its optional key `secret` is mounted as /keys/webhook-secret.
  webhookSecret: ""
  # All ports but metrics are on the Service. 0 turns off the last three.
  # Without config.dashboard_url, the dashboard is only for `kubectl port-forward`.
  ports:
    hosts: 7443
    metrics: 7444
    operators: 0
    dashboard: 0
    tunnel: 0
  service:
    type: ClusterIP
    annotations: {}
  # The trust record has its own volume, so that restoring the data does not restore it.
  storage:
    className: ""
    data: 5Gi
    trust: 1Gi
  # More settings of hub.yaml.
  config: {}
  # With an empty database, wait for `rollcall hub restore` instead of creating a hub.
  restore: false
  # A command that needs a stopped hub, such as [hub, restore, /backup/monday]. It runs before every start until you remove it.
  maintenance: []
  serviceAccountAnnotations: {}
  resources:
    requests: { cpu: 100m, memory: 256Mi }
  env: []
  volumes: []
  volumeMounts: []
  podAnnotations: {}
  # More fields of the pod, such as affinity, tolerations or priorityClassName.
  podSpec: {}

agent:
  # `adopt_from` in `fleet` also installs the agent.
  enabled: false
  # Deployment: one agent with a volume claim. DaemonSet: one agent on each node.
  kind: Deployment
  # For a hub outside this release: the output of `rollcall hub export hub-root`, from --set-file. You then add the pool yourself.
  hubRoot: ""
  # By default, the hub of this release.
  hubUrl: ""
  pool: kubernetes
  # rollcall:TRUST_DOMAIN by default.
  audience: ""
  storage:
    className: ""
    size: 1Gi
    # For a DaemonSet: a directory on the node. The agent then runs as root. Without it, each new pod is a new host.
    hostPath: ""
  # More settings of agent.yaml. The agent's roles follow from these and from `fleet`.
  config: {}
  # Files for /etc/rollcall by name, such as templates.
  files: {}
  serviceAccountAnnotations: {}
  resources:
    requests: { cpu: 10m, memory: 128Mi }
  env: []
  volumes: []
  volumeMounts: []
  podAnnotations: {}
  podSpec: {}

# The admission webhook, for the namespaces with adopted Secrets. It keeps deployments and rollbacks from writing an earlier token,
# and wraps pods that have the annotation rollcall/run. It needs a ClusterRole for its own configuration.
webhook:
  enabled: false
  replicas: 2
  # The kubelet's number, which firewalls usually let the API server reach. Change it on EKS Fargate, or if podSpec has
  # hostNetwork: the kubelet would answer there, and the API server would skip the webhook.
  port: 10250
  resources:
    requests: { cpu: 50m, memory: 96Mi }
  podAnnotations: {}
  podSpec: {}
