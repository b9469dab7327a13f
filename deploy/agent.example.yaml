# Configuration of the agent: rollcall agent start --config FILE
# Flags override environment variables, which override this file. Unknown keys are errors.

# State directory, mode 0700. Variable: ROLLCALL_STATE.
state: /var/lib/rollcall-agent

# File with a join token; - for standard input. The file is not needed after the host has joined. Variable: ROLLCALL_JOIN.
join: /etc/rollcall/join-token

# Hub URLs, separated by commas and tried in order. Overrides all addresses from the hub. Variable: ROLLCALL_HUB_URL.
#hub_url: https://hub.example.org:7443

# Host id. Required if there is no join token, or if a multi-host join token does not contain the hostname. Variable: ROLLCALL_HOST.
#host: agent-7

# The hub-root file from `rollcall hub init`, for a host without a join token. Variable: ROLLCALL_HUB_ROOT_FILE.
#hub_root_file: /etc/rollcall/hub-root.json

# Pool to join with a JWT. Needs hub_root_file, and one of jwt_from, jwt_file and jwt_command. Variable: ROLLCALL_POOL.
#pool: runners

# Platform that the agent asks for the JWT. Variable: ROLLCALL_JWT_FROM.
#jwt_from: google

# File with the JWT, such as a projected service account token. Variable: ROLLCALL_JWT_FILE.
#jwt_file: /var/run/secrets/rollcall/token

# Command that prints the JWT. It runs without a shell. Variable: ROLLCALL_JWT_COMMAND.
#jwt_command: [/usr/local/bin/print-jwt]

# Audience that the agent requests; rollcall:TRUST_DOMAIN by default. Variable: ROLLCALL_JWT_AUDIENCE.
#jwt_audience: https://hub.example.org

# File with the master key, for a host that already has it. Variable: ROLLCALL_MASTER_FILE.
#master_file: /etc/rollcall/master

# Incarnation of a host without a join token; 1 by default. `rollcall host show` prints it. Variable: ROLLCALL_INCARNATION.
#incarnation: 2

# Address at which the agent accepts requests from the hub and from callers with a shared token. By default it opens no port. Variable: ROLLCALL_LISTEN.
#listen: 0.0.0.0:7447

# File with public release keys. The agent installs upgrades from the hub only if one of them has signed the release. Variable: ROLLCALL_RELEASE_KEY_FILE.
#release_key_file: /etc/rollcall/release.key.pub

# Leave the ephemeral pool at SIGTERM, and return at the next start; false by default. Variable: ROLLCALL_LEAVE_ON_STOP.
#leave_on_stop: true

# Command that synchronizes the clock. It runs without a shell, every 5 minutes while the clock is more than 4 minutes off. Variable: ROLLCALL_CLOCK_SYNC_COMMAND.
#clock_sync_command: [/usr/bin/systemctl, restart, systemd-timesyncd]

# Log level; info by default. Reloaded on SIGHUP. Variable: ROLLCALL_LOG_LEVEL.
#log_level: info

# Where the agent searches for copies of shared tokens, besides processes. Entries may be globs. This replaces the default: /etc, crontabs, systemd units, /usr/local, /opt, /srv, /root and /home. Reloaded on SIGHUP. Variable: ROLLCALL_SCAN_PATHS.
#scan_paths: [/etc, /var/spool/cron, /opt, /srv]

# Which processes the agent searches for copies of shared tokens. The default is `all`. Use `none`, or a process id for that process and its descendants. Reloaded on SIGHUP. Variable: ROLLCALL_SCAN_PROCESSES.
#scan_processes: all

# Kubernetes namespaces in which the agent also searches for copies of shared tokens. It reads their Secrets, ConfigMaps and pod specifications. Reloaded on SIGHUP. Variable: ROLLCALL_SCAN_NAMESPACES.
#scan_namespaces: [shop, billing]

# Kubernetes namespaces in which the agent adopts Secrets with the annotation rollcall/secret, as far as adopt_from on the hub allows. Give each namespace to only one agent. Variable: ROLLCALL_ADOPT_NAMESPACES.
#adopt_namespaces: [shop, billing]

# Files with a shared token or a certificate for other programs on this host. The agent keeps them current. Reloaded on SIGHUP.
#token_files:
#  - name: web  # Name shown in the agent status.
#    path: /etc/rollcall/token-files/web  # The agent makes this a symbolic link to a directory with the token in several formats: docs/reference/token-files.md.
#    # in_place: true  # Set by `rollcall service connect`: path is a file of your own, in which the agent replaces only the secret: docs/reference/managed-files.md.
#    # secondary: /etc/fleet/node-token.secondary  # Set by `rollcall service connect --secondary`: the file, variable or list from which the program reads a second accepted token: docs/reference/checks.md.
#    # secondary_empty: true  # Between rotations, the secondary is empty instead of repeating the primary. The server must reject an empty token.
#    # store: vault://secret/ci/fleet-token  # Instead of path: command, aws-sm://NAME_OR_ARN, gcp-sm://projects/PROJECT/secrets/NAME, kubernetes://NAMESPACE/NAME or vault://MOUNT/PATH. See docs/guides/secret-stores.md.
#    # content: {API_TOKEN: send}  # With store: the file of a token directory that becomes the whole value, or a file for each key.
#    # retire_versions: false  # Set it to false to leave earlier store versions as they are, for consumers that pin one. By default, the agent disables and destroys them with their token.
#    # store_command: [/usr/bin/gh, secret, set, FLEET_TOKEN, --repo, example/deploy]  # With `store: command`: gets the value on standard input. It runs without a shell.
#    # store_read_command: [/usr/local/bin/read-fleet-token]  # With `store: command`: prints the stored value, or nothing if there is none. Without it, writes are unverified.
#    # restart_workloads: [deployment/web]  # For a Kubernetes Secret: workloads in its namespace that read it only when they start. The agent restarts them in this order, and waits for each rollout.
#    secret: fleet  # Name of the shared token.
#    # identity: /service/control-plane  # Instead of secret: write the certificate, key and trust bundle of a service identity. Every host also has `listener` as a server and `caller` as a client.
#    # purpose: session  # With `secret: master`: which of this host's derived keys to write. The master key itself is never written.
#    # sign_on_from: [scheduler]  # With `secret: master`, instead of purpose: write the keys that verify sign-on tokens. Only these operators can let users sign in at this host.
#    mode: 0640  # Mode of each file; 0640 by default.
#    owner: www-data  # User name or id; by default the user that the agent runs as.
#    group: www-data  # Group name or id.
#    reload_pid_file: /run/web.pid  # File with the process id of the program to signal after a change. Or set reload_unit or reload_command.
#    reload_signal: HUP  # HUP by default.
#    # reload_unit: web.service  # Unit for `systemctl reload`.
#    # reload_command: [/usr/sbin/web, --reload]  # Command to run, without a shell.
#    # reload_haproxy_socket: /run/haproxy/admin.sock  # Stats socket of HAProxy, with level admin. The agent changes the map of the running HAProxy.
#    # restart_unit: web.service  # For a program that cannot reload: unit for `systemctl restart`. For a token that is sent, add a probe or send_only.
#    # restart_command: [/usr/local/bin/restart-web]  # Command that restarts the program. Needs a probe or send_only.
#    # max_unavailable: 25%  # How many hosts may restart the program at the same time: a number or a share; 1 by default.
#    # drain_command: [/usr/local/bin/drain-web]  # Command to run before restart_unit or restart_command, for example to stop new requests.
#    # reload_timeout: 10s  # The agent aborts a reload that takes longer; 10s by default.
#    # restart_timeout: 5m  # The agent aborts a restart that takes longer; by default reload_timeout if that is set, or else 5m.
#    # drain_timeout: 10m  # The agent aborts a drain that takes longer; by default reload_timeout if that is set, or else 10m.
#    variable: NODE_TOKEN  # Name of the variable in the file env; NODE_TOKEN by default.
#    # template: /etc/web/tokens.conf.tmpl  # Template with {{send}}, {{accept}} and {{version}}, for programs that need a custom format. Filters write lists, bcrypt hashes and more: docs/reference/token-files.md.
#    # send_only: true  # For a program that sends the token and never checks it. The agent writes only the token to send, and reloads or restarts the program only when that token changes.
#    # run: environment  # Set by `rollcall run`: proxy with --listen, and otherwise environment. The agent then tracks the processes that have each version.
#    probe_url: http://127.0.0.1:8080/nodes  # For a program that verifies the token: a URL without side effects. The agent probes it to learn which tokens the program accepts. With identity: where the program serves that certificate.
#    # probe_command: [/usr/local/bin/try-token]  # Instead of probe_url: a command that reads a token from standard input and tries it. It exits with 0 if the program accepts the token, and with 1 if the program rejects it. With identity: it prints the served certificate as PEM.
#    # probe_endpoints: shop/api  # A Kubernetes Service. The agent sends the request of probe_url to each of its pods.
#    # probe_method: POST  # Method for probe_url; GET by default. The request has no body.
#    # probe_accepted: [200, 404]  # Statuses that mean that the token is accepted; by default 2xx, or 0 for probe_command.
#    # probe_rejected: [302]  # Statuses that mean that the token is rejected; by default 401 and 403, or 1 for probe_command.
#    probe_user: www-data  # Recommended with an http probe_url on this host: name or id of the user that listens there. Root and the user of the agent are always trusted; by default, so is every system account.
#    # probe_identity_path: /etc/rollcall/tls  # If probe_url is served with a certificate from Rollcall: the path of that token file. The agent then checks the SPIFFE id instead of the host name.
#    header: X-Node-Token  # Request header with the token; X-Node-Token by default. Authorization means Bearer TOKEN.
#    # basic_user: prometheus  # Instead of header: callers send the token as the Basic password of this user.
#    # query_parameter: access_token  # Instead of header: callers send the token in this query parameter.
#    access_log: /var/log/nginx/rollcall-web.log  # Access log of the proxy in front of the program. The agent reads it to identify callers.
#    # proxy_directory: /etc/rollcall/proxy/web  # Directory with only the proxy’s files for this service. A token in them is the inner token.
#    # inner_token_file: /etc/daemon.env  # File from which the program reads its inner token. The scan does not count that as a stray copy.
#    trusted_proxies: [127.0.0.1, 10.1.0.0/16]  # Addresses and networks of proxies whose X-Forwarded-For header names the caller.
#    # allowed_hosts: [web-1, web-2]  # Hosts that pass the check call with their host token, without the shared token; none by default. "*" allows every host.
#    socket: /run/rollcall/verifiers/web.sock  # Unix socket where the program reports its callers or asks the agent to verify a token.
#    listen: 127.0.0.1:748  # Check port: a loopback address that only verifies tokens. Prefer socket. Use a port below 1024, or any local user can take it while the agent is stopped.
#    # audience: billing  # With identity: write a JWT-SVID for this audience instead of the certificate. With allowed_identities: the audience that the check call requires.
#    # allowed_identities: [/service/control-plane, /host/web-1/caller]  # Identities that pass the check call with a JWT-SVID, without the shared token; none by default.

# Set by `rollcall service connect`: systemd units that the agent restarts after their managed files change. Reloaded on SIGHUP.
#units:
#  - unit: web.service  # The systemd service, user:USER:NAME.service for a user unit, or compose:PROJECT/SERVICE.
#    name: web  # Instances with the same name share a budget of restarts; by default the name of the managed file.
#    files: [/etc/web.env]  # The managed files from which the unit gets its secrets.
#    # secrets: [web-db]  # The secrets in those files that the unit uses; by default all.
#    # discards: [/var/log]  # For a Compose service: the paths in its container whose data a rotation may discard.
#    # max_unavailable: 25%  # How many hosts may restart the program at the same time: a number or a share; 1 by default.
#    # start_timeout: 30s  # How long the unit must stay up after a restart; 30s by default.
#    # drain: /usr/local/bin/wait-for-jobs  # Runs as root before each restart, and exits when the unit has finished its running jobs.
#    # drain_timeout: 1h  # How long that command may take; 1h by default.
#    # reencrypt: ./manage reencrypt  # For a key that encrypts: rewrites all data with the new version.
#    # verify: ./manage read-all  # Fails unless the key that it gets decrypts all data.
#    # front: rollcall-front-web.service  # The unit of the front that `service connect` has set up with --listen or --hold.
#    # on_demand: true  # The agent starts that front for each restart; `service connect` sets this with --on-demand.

# Set by `rollcall service connect --check`: commands that test a secret against the real server. Reloaded on SIGHUP.
#checks:
#  - name: hostd-check  # The name of the service that the agent reports for this check.
#    secret: fleet  # The secret to test.
#    command: /usr/local/bin/log-in --password-file "$SECRET_FILE"  # A line for the shell that exits with 0 if the server accepts the value in the file $SECRET_FILE.
#    # set_command: /usr/local/bin/set-password --from-file "$SECRET_FILE"  # A line for the shell that makes the server accept the value in $SECRET_FILE. It runs as root.
#    token_files: [/etc/fleet/node-token]  # Paths or names of the token files that the program must have loaded before the command runs.
#    unit: hostd.service  # The program that the check belongs to. The command runs as the user of this unit.
#    # user: www-data  # Runs the command as this user instead.
#    # health_only: true  # The command also succeeds with a wrong value, so it cannot verify a version.
#    # metrics_url: https://127.0.0.1:7070/metrics  # The page of Prometheus metrics that contains usage_metric.
#    # usage_metric: token_hits_total{kind="secondary"}  # The counter of the requests that used the secondary token.

# Database logins and API keys that this agent creates, tests and disables for the fleet. Reloaded on SIGHUP.
#issuers:
#  - secret: app-db  # The secret that this issuer manages.
#    # command: [/usr/local/bin/storage-keys]  # A program that manages the credential. Test it with `rollcall agent test-issuer`.
#    # require_coverage: true  # Treat the usage data of `command` as unverified unless it states that it covers all uses; false by default.
#    # test_url: https://api.example.org/v1/account  # For a key that you create and revoke by hand: a URL that answers GET with 2xx only for a valid key.
#    # header: X-Api-Key  # The header that carries the key to `test_url`; by default Authorization, with Bearer.
#    # mysql: mysql://rollcall@db.example.com:3306/app  # URL of the primary MySQL or MariaDB server, with the user that `rollcall agent issuer-setup` creates.
#    # container: compose:shop/db  # The Compose service on this host that the host in `postgres`, `mysql` or `redis` stands for. Docker gives its address.
#    password_file: /etc/rollcall/postgres-password  # File with the password of the user in the URL of the server.
#    logins: [app, app_a, app_b]  # The logins that take turns, including the one that programs use today. The issuer changes no other login. With `mysql`, a single login gets two passwords in turn.
#    replicas: ["db-2.example.com:5432"]  # The replicas or standbys of the server. The issuer logs in there with the same user, password and TLS settings.
#    ignore_replicas: [delayed]  # Replicas that no program uses, by name or address. Rotations do not wait for them.
#    postgres: postgresql://rollcall@127.0.0.1:5432/postgres  # URL of the PostgreSQL server itself, not of a pooler, with a user that has CREATEROLE.
#    owner: app  # The role that has the privileges. Both logins act as this role.
#    log: /var/log/postgresql/postgresql-15-main.log  # The server log with `log_connections`; use * if its name changes. Without a log, usage is unverified.
#    # log_query: select rollcall.log_since($1)  # For servers whose log is not on this host: a query for its lines since the time `$1`.
#    # log_command: [/usr/local/bin/postgres-log]  # Instead of `log_query`: a program that prints the log of the server `LOG_HOST` since `LOG_SINCE`.
#    pgbouncer: ["postgresql://rollcall@127.0.0.1:6432/pgbouncer"]  # The admin console of each PgBouncer in front of the server. Without it, their clients are unverified.
#    pgbouncer_password_file: /etc/rollcall/pgbouncer-password  # File with the password for these consoles, if it is not the one in `password_file`.
#    # redis: redis://rollcall@127.0.0.1:6379  # URL of a Redis or Valkey server, with the issuer’s own user. Without `logins`, only the password of `default` changes.
#    alternate: false  # Whether a rotation stays on the second login. By default it returns to the original one, unless the secret was imported before 0.4, or you advance a PostgreSQL rotation yourself.
#    timeout: 30s  # How long one step may take; 30s by default, and at most 1m.

# Unix sockets on which the agent serves the SPIFFE Workload API (X.509 and JWT profiles).
#workload_api:
#  - socket: /run/rollcall/workload/api.sock  # Path of the Unix socket.
#    identity: /service/control-plane  # Every program that can open the socket gets the private key of this identity.
#    owner: api  # User that can open the socket; by default the user that the agent runs as.
#    group: api  # Group that can also open the socket; none by default.

# Unix sockets on which a program can report the inventory and read the lease, without access to any key.
#daemon_api:
#  - socket: /run/rollcall/daemon.sock  # Path of the Unix socket.
#    owner: worker  # User that can open the socket; by default the user that the agent runs as.
#    group: worker  # Group that can also open the socket; none by default.
