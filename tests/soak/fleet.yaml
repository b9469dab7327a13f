version: 1
hosts: [edge-1, app-1, app-2, app-3, db-1]
pools:
  web:
    hosts: web-*
    expire_after: 30s
secrets:
  api-token:
    generate: true
    used_by: [edge-1, app-1, app-2, app-3, "pool:web"]
    policy: { owner: team-api, every: 10s, quiet_window: 2s, unattended: true }
    accepted_risks:
      - { code: log_truncated, for: "service:nginx", reason: logrotate uses copytruncate }
      - { code: hosts_vanished, for: "pool:web", reason: the autoscaler terminates machines }
  app-db:
    issuer: db-1
    used_by: [app-1, app-2, app-3, "pool:web"]
    policy: { owner: team-data, every: 10s, quiet_window: 2s, unattended: true }
    accepted_risks:
      - { code: hosts_vanished, for: "pool:web", reason: the autoscaler terminates machines }
