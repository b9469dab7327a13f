{{- if .Values.hub.enabled }}
{{- $hub := .Values.hub }}
{{- $self := list . "hub" }}
{{- $name := include "rollcall.name" $self }}
{{- if and (gt (int $hub.replicas) 1) (not $hub.database.url) }}
{{- fail "Several replicas need PostgreSQL. Set hub.database.url." }}
{{- end }}
{{- $address := $hub.address | default (include "rollcall.hubService" .) }}
{{- $config := dict "advertise_urls" (printf "https://%s" $address) }}
{{- $ports := dict }}
{{- range $port, $setting := dict "hosts" "listen" "metrics" "metrics" "operators" "operators" "dashboard" "dashboard" "tunnel" "tunnel_listen" }}
{{- with int (get $hub.ports $port) }}
{{- $_ := set $ports $port . }}
{{- $_ := set $config $setting (printf "0.0.0.0:%d" .) }}
{{- end }}
{{- end }}
{{- /* Sessions need TLS, except on loopback. */}}
{{- if and $ports.dashboard (not ($hub.config).dashboard_url) (not (toJson $hub.env | contains "ROLLCALL_DASHBOARD_URL")) }}
{{- $_ := set $config "dashboard" (printf "127.0.0.1:%d" $ports.dashboard) }}
{{- $_ := unset $ports "dashboard" }}
{{- end }}
{{- if $hub.webhookSecret }}
{{- $_ := set $config "webhook_url_file" "/keys/webhook-url" }}
{{- end }}
{{- $chart := include "rollcall.chart" . }}
{{- $config = mergeOverwrite $config $hub.config }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "rollcall.metadata" $self | nindent 2 }}
  annotations: {{ toJson $hub.serviceAccountAnnotations }}
automountServiceAccountToken: true
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "rollcall.metadata" $self | nindent 2 }}
data:
  hub.yaml: | {{- toYaml $config | nindent 4 }}
  # The hub follows changes of these without a restart.
  chart.json: {{ toJson $chart }}
  {{- with include "rollcall.fleetText" . }}
  fleet.yaml: {{ toJson . }}
  {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "rollcall.metadata" $self | nindent 2 }}
  annotations: {{ toJson $hub.service.annotations }}
spec:
  type: {{ $hub.service.type }}
  selector: {{- include "rollcall.labels" $self | nindent 4 }}
  ports:
    {{- range $port, $number := omit $ports "metrics" }}
    - {name: {{ $port }}, port: {{ $number }}, targetPort: {{ $port }}}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "rollcall.metadata" $self | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $hub.replicas }}
  # The first pod creates the hub before the others start.
  podManagementPolicy: OrderedReady
  selector:
    matchLabels: {{- include "rollcall.labels" $self | nindent 6 }}
  template:
    metadata:
      labels: {{- include "rollcall.labels" $self | nindent 8 }}
      annotations: {{ toJson (merge (dict "checksum/config" (toJson $config | sha256sum)) $hub.podAnnotations (dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "tmp")) }}
    spec: {{- include "rollcall.pod" $self | nindent 6 }}
      securityContext: {{ include "rollcall.unprivileged" . }}
      initContainers:
        - name: prepare
          args: {{ toJson ($hub.maintenance | default (list "hub" "prepare" $address "--trust-domain" .Values.trustDomain)) }}
          {{- include "rollcall.hubContainer" . | nindent 10 }}
      containers:
        - name: hub
          args: [hub, start, --config, /etc/rollcall/hub.yaml]
          {{- include "rollcall.hubContainer" . | nindent 10 }}
          ports:
            {{- range $port, $number := $ports }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
          # An upgrade may migrate the database first.
          startupProbe:
            httpGet: {scheme: HTTPS, port: hosts, path: /healthz}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {scheme: HTTPS, port: hosts, path: /healthz}
            timeoutSeconds: 10
            failureThreshold: 6
          # Not /readyz, which fails on all replicas after a restore although they accept heartbeats.
          readinessProbe:
            httpGet: {scheme: HTTPS, port: hosts, path: /healthz/database}
            timeoutSeconds: 5
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: {{ $name }}}
              # The hub writes this one. Beside empty volumes, it shows that data is lost.
              - configMap: {name: {{ $name }}-root, optional: true, items: [{key: hub-root.json, path: hub-root.json}]}
        - {name: tmp, emptyDir: {}}
        - name: keys
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: {{ quote $hub.kekSecret }}, optional: {{ (fromJson $chart).createsKek }}}
              {{- with $hub.database.passwordSecret }}
              - secret: {name: {{ quote . }}, items: [{key: password, path: database-password}]}
              {{- end }}
              {{- with $hub.webhookSecret }}
              - secret: {name: {{ quote . }}, optional: true, items: [{key: url, path: webhook-url}]}
              - secret: {name: {{ quote . }}, optional: true, items: [{key: secret, path: webhook-secret}]}
              {{- end }}
        {{- range $hub.volumes }}
        - {{ toJson . }}
        {{- end }}
  # The API server adds apiVersion and kind, so without them Argo CD sees a difference.
  volumeClaimTemplates:
    {{- range list "data" "trust" }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: {{ . }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ get $hub.storage . }}}}
        {{- with $hub.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
    {{- end }}
{{- if gt (int $hub.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "rollcall.metadata" $self | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "rollcall.labels" $self | nindent 6 }}
{{- end }}
{{- end }}
