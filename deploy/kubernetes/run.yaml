# Runs an unchanged service behind `rollcall run`; see docs/guides/run-in-a-pod.md.
# Replace both images, and the program with its settings.
apiVersion: v1
kind: Service
metadata: { name: api }
spec:
  selector: { app: api }
  ports: [{ port: 80, targetPort: http }]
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
      annotations: { cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: rollcall }
    spec:
      securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      initContainers:
        - name: rollcall
          image: registry.example.org/rollcall:0.7.0
          args: [run, --install, /rollcall]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: rollcall, mountPath: /rollcall }]
      containers:
        - name: api
          image: registry.example.org/api:1
          command:
            - /rollcall/rollcall
            - run
            - --secret=API_TOKEN=/secret/API_TOKEN
            - --accept-file=/secret/accept
            - --listen=:8000
            - --to=127.0.0.1:8080
            - --exempt-path=/healthz
            - --
          # The image's entrypoint and arguments. The program must listen only on loopback.
          args: [/bin/api]
          env: [{ name: HOST, value: 127.0.0.1 }]
          resources: { requests: { cpu: 100m } }
          ports: [{ name: http, containerPort: 8000 }]
          startupProbe: { httpGet: { path: /healthz, port: http }, periodSeconds: 1, failureThreshold: 300 }
          # After the image's stop signal, Rollcall serves until the requests end, so the pod needs no preStop hook.
          # The pod stays ready while Rollcall restarts the program and holds its requests.
          readinessProbe: { tcpSocket: { port: http } }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: rollcall, mountPath: /rollcall, readOnly: true }
            - { name: secret, mountPath: /secret }
      volumes:
        - { name: rollcall, emptyDir: {} }
        - { name: secret, secret: { secretName: api } }
