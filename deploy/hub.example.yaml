# Configuration of the hub: rollcall hub start --config FILE
# Flags override environment variables, which override this file. Unknown keys are errors.

# Data directory. Variable: ROLLCALL_DIR.
dir: /var/lib/rollcall

# File with the key-encryption key, which encrypts the secrets in the database. It must be outside the data directory. Variable: ROLLCALL_KEK_FILE.
kek_file: /etc/rollcall/kek

# PostgreSQL database, as a URL without a password. By default the hub uses SQLite in the data directory. Variable: ROLLCALL_DATABASE.
#database: postgres://rollcall@db.example.org/rollcall?sslmode=verify-full

# File with the password for the database, mode 0600. The hub reads it for each new connection. Variable: ROLLCALL_DATABASE_PASSWORD_FILE.
#database_password_file: /etc/rollcall/database-password

# File in which the hub records trust changes, such as evictions, so that it can detect a database that was restored from a backup. Never restore an old copy of this file. Put it on a volume that survives the loss of the machine. Variable: ROLLCALL_TRUST_RECORD.
#trust_record: /var/lib/rollcall-trust/trust-record.json

# Address on which the hub listens for hosts. Join tokens contain this address. If it is 0.0.0.0 or [::], they contain the address from `hub init` instead. Variable: ROLLCALL_LISTEN.
listen: 0.0.0.0:7443

# URLs of all replicas or load balancers, separated by commas. Join tokens contain them, and running agents learn them. Reloaded on SIGHUP. Variable: ROLLCALL_ADVERTISE_URLS.
#advertise_urls: https://hub-a.example.org:7443,https://hub-b.example.org:7443

# Address on which the hub serves Prometheus metrics. The default is loopback, with the port of `listen` plus one. Variable: ROLLCALL_METRICS.
#metrics: 127.0.0.1:7444

# Address on which the hub listens for operators who authenticate with a token. By default operators can only use the Unix socket in the data directory. Variable: ROLLCALL_OPERATORS.
#operators: 0.0.0.0:7445

# File in which the Helm chart describes its release. Only the chart sets this. Variable: ROLLCALL_CHART_FILE.
#chart_file: /etc/rollcall/chart.json

# Plain HTTP address for a load balancer that terminates TLS. Hosts connect to it with WebSockets, and tunnel their own TLS connection to the hub through them. Variable: ROLLCALL_TUNNEL_LISTEN.
#tunnel_listen: 10.0.0.5:7480

# Load balancers whose X-Forwarded-For header the hub trusts for the client address of a WebSocket. None by default. Variable: ROLLCALL_TRUSTED_PROXIES.
#trusted_proxies: [10.0.0.0/24]

# Address for the dashboard; off by default. Any address other than loopback needs dashboard_url. Variable: ROLLCALL_DASHBOARD.
#dashboard: 127.0.0.1:7446

# URL at which browsers open the dashboard, through your TLS proxy or with dashboard_cert_file. Variable: ROLLCALL_DASHBOARD_URL.
#dashboard_url: https://rollcall.example.org

# PEM file with the certificate chain of the dashboard, which browsers must trust. The hub reads the file again when it reloads. Variable: ROLLCALL_DASHBOARD_CERT_FILE.
#dashboard_cert_file: /etc/rollcall/dashboard.crt

# PEM file with the private key for dashboard_cert_file, mode 0600. Variable: ROLLCALL_DASHBOARD_KEY_FILE.
#dashboard_key_file: /etc/rollcall/dashboard.key

# Proxies whose X-Forwarded-For header the hub trusts for the address of the browser, separated by commas. Each browser then has its own rate limit. Variable: ROLLCALL_DASHBOARD_TRUSTED_PROXIES.
#dashboard_trusted_proxies: 127.0.0.1,10.1.0.0/16

# Issuer URL of the OpenID provider for the dashboard. Without a provider, users can sign in only with sign-in links. Variable: ROLLCALL_OIDC_ISSUER.
#oidc_issuer: https://login.example.org

# Client id of the dashboard at the provider. Variable: ROLLCALL_OIDC_CLIENT_ID.
#oidc_client_id: rollcall

# File with the client secret, mode 0600. Variable: ROLLCALL_OIDC_CLIENT_SECRET_FILE.
#oidc_client_secret_file: /etc/rollcall/oidc-client-secret

# Scopes to request besides openid, separated by spaces; email and profile by default. Variable: ROLLCALL_OIDC_SCOPES.
#oidc_scopes: email profile

# Claim that identifies the user in the audit log; email by default. Variable: ROLLCALL_OIDC_NAME_CLAIM.
#oidc_name_claim: email

# Claim that determines the role of the user, as a name or as a path such as realm_access.roles; groups by default. Variable: ROLLCALL_OIDC_ROLE_CLAIM.
#oidc_role_claim: groups

# Maps values of the role claim to roles, as VALUE=ROLE pairs separated by commas. A user whose claim has none of these values cannot sign in. Variable: ROLLCALL_OIDC_ROLES.
#oidc_roles: sre=operator,developers=viewer

# File with the URLs to notify, one on each line as `[OWNER:] [FORMAT] URL`; mode 0600. Variable: ROLLCALL_WEBHOOK_URL_FILE.
#webhook_url_file: /etc/rollcall/webhook-url

# File with the base64 secret with which the hub signs webhook requests; mode 0600. Not needed for chat tools. Variable: ROLLCALL_WEBHOOK_SECRET_FILE.
#webhook_secret_file: /etc/rollcall/webhook-secret

# How often hosts send a heartbeat. Reloaded on SIGHUP. Variable: ROLLCALL_HEARTBEAT.
#heartbeat: 10s

# How long a host keeps its lease (its right to run work) without a heartbeat; 5m by default. If the value is shorter than three heartbeat intervals, the hub uses three intervals. Reloaded on SIGHUP. Variable: ROLLCALL_LEASE_TIMEOUT.
#lease_timeout: 5m

# How long the old master key is accepted after a rotation starts; 7d by default. Reloaded on SIGHUP. Variable: ROLLCALL_GRACE_PERIOD.
#grace_period: 7d

# How long the old version of a shared token must be unused before it can be disabled; 50h by default, which is two runs of a daily job. Set it longer than the longest pause of any program that sends the token. Reloaded on SIGHUP. Variable: ROLLCALL_QUIET_WINDOW.
#quiet_window: 50h

# What happens when a rotation depends on something that Rollcall cannot observe (an unverified item): `stop` waits for an operator to confirm it, and `warn` only warns. The default is `stop`, except for the certificate authority, and for secrets that already existed when the hub was upgraded from 0.2.0 or earlier. Reloaded on SIGHUP. Variable: ROLLCALL_UNVERIFIED.
#unverified: stop

# How the hub identifies callers in Kubernetes pods: by `workload`, such as their Deployment, or by `address`. The default is `workload`, but `address` for a hub that was created before 0.4.0. Reloaded on SIGHUP. Variable: ROLLCALL_POD_CALLERS.
#pod_callers: workload

# How long new certificates of hosts are valid, from 1h to 7d; 24h by default. Reloaded on SIGHUP. Variable: ROLLCALL_CERTIFICATE_LIFETIME.
#certificate_lifetime: 24h

# Age at which a host replaces its key, from 1d to 3650d; 90d by default. Reloaded on SIGHUP. Variable: ROLLCALL_HOST_KEY_MAX_AGE.
#host_key:
#  max_age: 90d

# How long a host keeps its former keys after it replaces its key; 60d by default. Set it to at least the age of the oldest backup that you would restore. If the hub was created before 0.4.0, hosts keep four keys until you set this. Reloaded on SIGHUP. Variable: ROLLCALL_HOST_KEY_OVERLAP.
#host_key:
#  overlap: 60d

# Minimum age of a host key that is accepted on first use; 24h by default. Reloaded on SIGHUP. Variable: ROLLCALL_FIRST_USE_MIN_AGE.
#first_use:
#  min_age: 24h

# How a host with expired credentials obtains new ones: automatic (the default), or operator, which requires an operator to approve the recovery. Reloaded on SIGHUP. Variable: ROLLCALL_RECOVERY.
#recovery: automatic

# Log level; info by default. Reloaded on SIGHUP. Variable: ROLLCALL_LOG_LEVEL.
#log_level: info
