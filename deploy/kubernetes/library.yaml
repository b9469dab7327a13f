# Runs a service that checks tokens with a Rollcall library; see docs/reference/library-in-a-pod.md.
# Replace both images, and the service's port.
apiVersion: v1
kind: Service
# Only for the agent, so that your own Service does not expose the relay.
metadata: { name: api-pods }
spec:
  clusterIP: None
  selector: { app: api }
  ports:
    - { name: http, port: 8080 }
    # The agent finds the relay by this name.
    - { name: rollcall-relay, port: 7445 }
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
      annotations: { cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: socket }
    spec:
      securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      initContainers:
        - name: rollcall
          image: registry.example.org/rollcall:0.7.0
          # Makes it a sidecar, which starts before the application and stops after it.
          restartPolicy: Always
          args: [agent, relay, /token]
          startupProbe: { tcpSocket: { port: 7445 }, periodSeconds: 1, failureThreshold: 300 }
          resources: { requests: { cpu: 50m } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: token, mountPath: /token }
            - { name: socket, mountPath: /run/rollcall/verifiers }
      containers:
        - name: api
          image: registry.example.org/api:1
          ports: [{ name: http, containerPort: 8080 }]
          readinessProbe: { tcpSocket: { port: http }, periodSeconds: 2 }
          securityContext: { runAsUser: 1000, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          # The library opens /token.
          volumeMounts:
            - { name: token, mountPath: /token }
            - { name: socket, mountPath: /run/rollcall/verifiers, readOnly: true }
      volumes:
        - { name: token, secret: { secretName: api-token } }
        - { name: socket, emptyDir: {} }
