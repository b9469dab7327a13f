# Runs the agent as a sidecar. Each pod joins the ephemeral pool `api` as a separate host.
# A new pod therefore waits for the hub. For a shared token, library.yaml and run.yaml avoid that.
# Replace both images, and create the ConfigMap with the hub's public keys:
#   kubectl create configmap rollcall-hub-root --from-file hub-root.json
apiVersion: v1
kind: ServiceAccount
metadata: { name: api }
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata: { name: api-rollcall }
data:
  agent.yaml: |
    hub_url: https://rollcall-hub.rollcall.svc:7443
    hub_root_file: /etc/rollcall/hub-root.json
    state: /var/lib/rollcall-agent
    pool: api
    leave_on_stop: true
    jwt_file: /etc/rollcall/identity
    token_files:
      - name: api
        secret: fleet-token
        path: /run/rollcall/token
        group: "7443"
        mode: "0640"
        # If the application verifies the token:
        #probe_url: http://127.0.0.1:8080/nodes
        #probe_user: "1000"
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: api }
spec:
  selector:
    matchLabels: { app: api }
  template:
    metadata:
      labels: { app: api }
      annotations: { cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: "rollcall-state,tokens" }
    spec:
      serviceAccountName: api
      securityContext:
        runAsNonRoot: true
        fsGroup: 7443
        seccompProfile: { type: RuntimeDefault }
      initContainers:
        - name: rollcall
          image: registry.example.org/rollcall:0.7.0
          # Makes it a sidecar, which starts before the application and stops after it.
          restartPolicy: Always
          args: [agent, start, --config, /etc/rollcall/agent.yaml]
          env:
            - { name: ROLLCALL_POD_VOLUMES, value: "true" }
          # The application starts once the token is there.
          startupProbe:
            exec: { command: [rollcall, agent, wait, --timeout, 5s] }
            periodSeconds: 2
            timeoutSeconds: 15
            # No probe may restart this container: the agent would leave, and need the hub to start again.
            failureThreshold: 1000000
          resources: { requests: { cpu: 50m } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: rollcall-state, mountPath: /var/lib/rollcall-agent }
            - { name: rollcall-config, mountPath: /etc/rollcall, readOnly: true }
            - { name: tokens, mountPath: /run/rollcall }
      containers:
        - name: api
          image: registry.example.org/api:1
          securityContext:
            runAsUser: 1000
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # The application reads /run/rollcall/token/send. It gets neither the host key nor the pod's JWT.
          volumeMounts:
            - { name: tokens, mountPath: /run/rollcall, readOnly: true }
      volumes:
        - { name: rollcall-state, emptyDir: {} }
        - { name: tokens, emptyDir: { medium: Memory } }
        - name: rollcall-config
          projected:
            sources:
              - configMap: { name: api-rollcall }
              - configMap: { name: rollcall-hub-root }
              - serviceAccountToken: { path: identity, audience: "rollcall:rollcall.internal", expirationSeconds: 600 }
