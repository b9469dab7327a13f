# Configuration of the agent: rollcall agent start --config FILE
# Flags override environment variables, which override this file. Unknown keys are errors.

# State directory, mode 0700. Variable: ROLLCALL_STATE.
state: /var/lib/rollcall-agent

# File with a join token, or - to read the token from standard input. The file is not needed after the host has joined. Variable: ROLLCALL_JOIN.
join: /etc/rollcall/join-token

# Hub URLs, separated by commas and tried in order. If this is set, the agent ignores the addresses that the hub advertises. Variable: ROLLCALL_HUB_URL.
#hub_url: https://hub.example.org:7443

# Id of this host. Required if there is no join token, or if the join token is for several hosts and does not list the hostname of this machine. Variable: ROLLCALL_HOST.
#host: agent-7

# The file hub-root.json from `rollcall hub init`, with which a host that has no join token verifies the hub. Variable: ROLLCALL_HUB_ROOT_FILE.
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

# Incarnation of a host that starts with master_file; 1 by default. The incarnation is a counter that is increased to invalidate the earlier credentials of a host. `rollcall host show` prints it. Variable: ROLLCALL_INCARNATION.
#incarnation: 2

# Address at which the agent accepts requests from the hub and from callers with a shared token. By default it opens no port. Variable: ROLLCALL_LISTEN.
#listen: 0.0.0.0:7447

# File with public release keys. The agent installs upgrades from the hub only if one of them has signed the release. Variable: ROLLCALL_RELEASE_KEY_FILE.
#release_key_file: /etc/rollcall/release.key.pub

# Whether the host leaves its ephemeral pool when the agent receives SIGTERM, and rejoins when the agent next starts; false by default. Variable: ROLLCALL_LEAVE_ON_STOP.
#leave_on_stop: true

# Command that synchronizes the clock. It runs without a shell, every 5 minutes while the clock is more than 4 minutes off. Variable: ROLLCALL_CLOCK_SYNC_COMMAND.
#clock_sync_command: [/usr/bin/systemctl, restart, systemd-timesyncd]

# Log level; info by default. Reloaded on SIGHUP. Variable: ROLLCALL_LOG_LEVEL.
#log_level: info

# Paths that the agent searches for copies of shared tokens, in addition to processes. Entries may be globs. The list replaces the default paths: /etc, crontabs, systemd units, /usr/local, /opt, /srv, /root and /home. Reloaded on SIGHUP. Variable: ROLLCALL_SCAN_PATHS.
#scan_paths: [/etc, /var/spool/cron, /opt, /srv]

# Which processes the agent searches for copies of shared tokens: `all` (the default), `none`, or a process id, which selects that process and its descendants. Reloaded on SIGHUP. Variable: ROLLCALL_SCAN_PROCESSES.
#scan_processes: all

# Kubernetes namespaces in which the agent also searches for copies of shared tokens. It reads their Secrets, ConfigMaps and pod specifications. Reloaded on SIGHUP. Variable: ROLLCALL_SCAN_NAMESPACES.
#scan_namespaces: [shop, billing]

# Kubernetes namespaces in which the agent adopts Secrets that have the annotation rollcall/secret, so that the hub takes over their values. The adopt_from setting on the hub must also allow it. Assign each namespace to only one agent. Variable: ROLLCALL_ADOPT_NAMESPACES.
#adopt_namespaces: [shop, billing]

# Token files: directories or stores to which the agent writes the current shared token or certificate for other programs. Reloaded on SIGHUP.
#token_files:
#  - name: web  # Name shown in the agent status.
#    path: /etc/rollcall/token-files/web  # Path at which programs read the token. The agent makes it a symbolic link to a directory that contains the token in several formats. See docs/reference/token-files.md.
#    # in_place: true  # Set by `rollcall service connect`: `path` is one of your own files (a managed file), in which the agent replaces only the secret. See docs/reference/managed-files.md.
#    # secondary: /etc/fleet/node-token.secondary  # Set by `rollcall service connect --secondary`: the file, variable or list from which the program reads a second token that it accepts. See docs/reference/checks.md.
#    # secondary_empty: true  # Whether the secondary is empty between rotations, instead of containing the same token as the primary. The server must reject an empty token.
#    # store: vault://secret/ci/fleet-token  # Instead of path: command, aws-sm://NAME_OR_ARN, gcp-sm://projects/PROJECT/secrets/NAME, kubernetes://NAMESPACE/NAME or vault://MOUNT/PATH. See docs/guides/secret-stores.md.
#    # content: {API_TOKEN: send}  # With `store`: what the agent writes to the store. Either the name of one file of a token directory, such as send or env, which becomes the whole value, or a map from keys in the store to such file names.
#    # retire_versions: false  # By default, the agent disables and destroys earlier versions in the store when the token in them is disabled and destroyed. Set this to false to leave them unchanged, for consumers that pin a version.
#    # store_command: [/usr/bin/gh, secret, set, FLEET_TOKEN, --repo, example/deploy]  # With `store: command`: the program that writes the value to your store. It receives the value on standard input, and runs without a shell.
#    # store_read_command: [/usr/local/bin/read-fleet-token]  # With `store: command`: a program that prints the stored value, or nothing if no value is stored. Without this setting, the agent cannot read the value back, so writes are unverified.
#    # restart_workloads: [deployment/web]  # If the store is a Kubernetes Secret: the workloads in its namespace that read the Secret only when they start. The agent restarts them in the listed order, and waits for each rollout to finish.
#    secret: fleet  # Name of the shared token.
#    # identity: /service/control-plane  # Instead of `secret`: write the certificate, key and trust bundle of this service identity. Every host also has two built-in identities: `listener` for a server certificate, and `caller` for a client certificate.
#    # purpose: session  # With `secret: master`: which of this host's derived keys to write. The master key itself is never written.
#    # sign_on_from: [scheduler]  # With `secret: master`, instead of purpose: write the keys that verify sign-on tokens. Only these operators can let users sign in at this host.
#    mode: 0640  # Mode of each file; 0640 by default.
#    owner: www-data  # Name or id of the user that owns the files; by default the user that the agent runs as.
#    group: www-data  # Name or id of the group that owns the files.
#    reload_pid_file: /run/web.pid  # File with the process id of the program to signal after a change. The alternatives include reload_unit and reload_command.
#    reload_signal: HUP  # Signal to send to the process in reload_pid_file; HUP by default.
#    # reload_unit: web.service  # Unit that the agent reloads with `systemctl reload` after a change.
#    # reload_command: [/usr/sbin/web, --reload]  # Command that reloads the program after a change. It runs without a shell.
#    # reload_haproxy_socket: /run/haproxy/admin.sock  # Stats socket of HAProxy, with level admin. The agent uses it to update the map of tokens in the running HAProxy.
#    # restart_unit: web.service  # For a program that cannot reload: the unit that the agent restarts with `systemctl restart`. If callers send this secret as a token, also set probe_url, probe_command or send_only.
#    # restart_command: [/usr/local/bin/restart-web]  # Command that restarts the program. Requires probe_url, probe_command or send_only.
#    # max_unavailable: 25%  # How many hosts may restart the program at the same time, as a number or a percentage; 1 by default.
#    # drain_command: [/usr/local/bin/drain-web]  # Command to run before restart_unit or restart_command, for example to stop new requests.
#    # reload_timeout: 10s  # The agent aborts a reload that takes longer; 10s by default.
#    # restart_timeout: 5m  # The agent aborts a restart that takes longer; by default reload_timeout if that is set, or else 5m.
#    # drain_timeout: 10m  # The agent aborts a drain that takes longer; by default reload_timeout if that is set, or else 10m.
#    variable: NODE_TOKEN  # Name of the variable in the `env` file that the agent writes; NODE_TOKEN by default.
#    # template: /etc/web/tokens.conf.tmpl  # Template with {{send}}, {{accept}} and {{version}}, for programs that need a custom format. Filters can produce lists, bcrypt hashes and other forms. See docs/reference/token-files.md.
#    # send_only: true  # For a program that sends the token and never checks it. The agent writes only the token to send, and reloads or restarts the program only when that token changes.
#    # run: environment  # Set by `rollcall run`: `proxy` if it runs with --listen, and otherwise `environment`. The agent then tracks which processes use each version.
#    probe_url: http://127.0.0.1:8080/nodes  # For a program that verifies the token: a URL without side effects. The agent sends test requests (probes) to it to learn which tokens the program accepts. With `identity`: the URL at which the program serves the certificate.
#    # probe_command: [/usr/local/bin/try-token]  # Instead of probe_url: a command that reads a token from standard input and tests it against the program. It exits with 0 if the program accepts the token, and with 1 if the program rejects it. With `identity`: the command prints the certificate that the program serves, as PEM.
#    # probe_endpoints: shop/api  # A Kubernetes Service. The agent sends the request of probe_url to each of its pods.
#    # probe_method: POST  # Method for probe_url; GET by default. The request has no body.
#    # probe_accepted: [200, 404]  # Statuses that mean that the token is accepted; by default 2xx, or 0 for probe_command.
#    # probe_rejected: [302]  # Statuses that mean that the token is rejected; by default 401 and 403, or 1 for probe_command.
#    probe_user: www-data  # Name or id of the user whose process listens at probe_url. Recommended if probe_url uses plain HTTP on this host. The agent always trusts a listener that runs as root or as its own user. Without this setting, it also trusts every system account.
#    # probe_identity_path: /etc/rollcall/tls  # If probe_url is served with a certificate from Rollcall: the path of the token file that contains the certificate. The agent then checks the SPIFFE id instead of the host name.
#    header: X-Node-Token  # Request header that carries the token; X-Node-Token by default. If the header is Authorization, its value is Bearer TOKEN.
#    # basic_user: prometheus  # Instead of header: callers send the token as the Basic password of this user.
#    # query_parameter: access_token  # Instead of header: callers send the token in this query parameter.
#    access_log: /var/log/nginx/rollcall-web.log  # Access log of the proxy in front of the program. The agent reads it to identify callers.
#    # proxy_directory: /etc/rollcall/proxy/web  # Directory that contains only the proxy’s files for this service. The agent treats a token in these files as the inner token: the fixed token that the proxy sends to the program in place of the shared token.
#    # inner_token_file: /etc/daemon.env  # File from which the program reads its inner token, the fixed token that it receives from the proxy. The scan does not report the token in this file as a stray copy.
#    trusted_proxies: [127.0.0.1, 10.1.0.0/16]  # Addresses and networks of proxies whose X-Forwarded-For header the agent trusts for the address of the caller.
#    # allowed_hosts: [web-1, web-2]  # Hosts whose own host token the agent accepts in place of the shared token, when the program asks it to verify a token (the check call); none by default. "*" allows every host.
#    socket: /run/rollcall/verifiers/web.sock  # Unix socket where the program reports its callers or asks the agent to verify a token.
#    listen: 127.0.0.1:748  # Check port: a loopback address on which the agent only verifies tokens. Prefer `socket`. Use a port below 1024, because any local user can bind a higher port while the agent is stopped.
#    # audience: billing  # With `identity`: write a JWT-SVID for this audience instead of the certificate. With allowed_identities: the audience that the JWT-SVID of a caller must have.
#    # allowed_identities: [/service/control-plane, /host/web-1/caller]  # Identities whose JWT-SVID the agent accepts in place of the shared token, when the program asks it to verify a token (the check call); none by default.

# Set by `rollcall service connect`: systemd units that the agent restarts after their managed files change. Reloaded on SIGHUP.
#units:
#  - unit: web.service  # The systemd service, user:USER:NAME.service for a user unit, or compose:PROJECT/SERVICE.
#    name: web  # Name of the service. Instances with the same name share one limit on simultaneous restarts. The default is the name of the managed file.
#    files: [/etc/web.env]  # The managed files from which the unit reads its secrets.
#    # secrets: [web-db]  # The secrets in those files that the unit uses; by default all.
#    # discards: [/var/log]  # For a Compose service: the paths in its container whose data may be lost when a rotation recreates the container.
#    # max_unavailable: 25%  # How many hosts may restart the program at the same time, as a number or a percentage; 1 by default.
#    # start_timeout: 30s  # How long the unit must stay up after a restart; 30s by default.
#    # drain: /usr/local/bin/wait-for-jobs  # Shell command that runs as root before each restart. It must exit when the unit has finished its running jobs.
#    # drain_timeout: 1h  # How long the `drain` command may run; 1h by default.
#    # reencrypt: ./manage reencrypt  # For an encryption key: the shell command that re-encrypts all data with the new version. Requires `verify`.
#    # verify: ./manage read-all  # For an encryption key: a shell command that must fail unless the key that it receives decrypts all data. Requires `reencrypt`.
#    # front: rollcall-front-web.service  # The systemd unit of the front, the proxy that `service connect` sets up for this service with --listen or --hold.
#    # on_demand: true  # Whether the front runs only around restarts, in which case the agent starts it for each restart. `service connect` sets this with --on-demand.

# Set by `rollcall service connect --check`: commands that test a secret against the real server. Reloaded on SIGHUP.
#checks:
#  - name: hostd-check  # The name of the service that the agent reports for this check.
#    secret: fleet  # The secret to test.
#    command: /usr/local/bin/log-in --password-file "$SECRET_FILE"  # Shell command that exits with 0 if the server accepts the value in the file $SECRET_FILE.
#    # set_command: /usr/local/bin/set-password --from-file "$SECRET_FILE"  # Shell command that makes the server accept the value in the file $SECRET_FILE. It runs as root.
#    token_files: [/etc/fleet/node-token]  # Paths or names of the token files that the program must have loaded before the command runs.
#    unit: hostd.service  # The program that the check belongs to. The command runs as the user of this unit.
#    # user: www-data  # The user that runs the command, instead of the user of `unit`.
#    # health_only: true  # Whether the command also succeeds with a wrong value. Such a command shows only that the server responds, and cannot verify a version.
#    # metrics_url: https://127.0.0.1:7070/metrics  # URL of the Prometheus metrics that contain usage_metric.
#    # usage_metric: token_hits_total{kind="secondary"}  # The Prometheus counter of requests that used the secondary token.

# Database logins and API keys that this agent creates, tests and disables for the fleet. Reloaded on SIGHUP.
#issuers:
#  - secret: app-db  # The secret that this issuer manages.
#    # command: [/usr/local/bin/storage-keys]  # Your own program that creates and disables the credential. Test it with `rollcall agent test-issuer`.
#    # require_coverage: true  # If true, the usage data from `command` counts as unverified unless the command states that the data covers all uses; false by default.
#    # test_url: https://api.example.org/v1/account  # The URL at which the issuer tests a key that you create and revoke manually. A GET request must return a 2xx status only if the key is valid.
#    # header: X-Api-Key  # The HTTP header in which the issuer sends the key to `test_url`; by default Authorization, with the prefix Bearer.
#    # mysql: mysql://rollcall@db.example.com:3306/app  # URL of the primary MySQL or MariaDB server, including the issuer’s own database user, which `rollcall agent issuer-setup` creates.
#    # container: compose:shop/db  # The Compose service on this host that runs the server in the `postgres`, `mysql` or `redis` URL. The issuer asks Docker for the address of its container, instead of resolving the host name in the URL.
#    password_file: /etc/rollcall/postgres-password  # File that contains the password of the issuer’s own user, which is the user in the server’s URL.
#    logins: [app, app_a, app_b]  # The database logins between which rotations move programs, including the login that programs use now. The issuer changes no other login. With `mysql`, you can list a single login, which then has two passwords during a rotation.
#    replicas: ["db-2.example.com:5432"]  # The replicas or standbys of the server. The issuer logs in to each of them with the same user, password and TLS settings as for the server itself.
#    ignore_replicas: [delayed]  # Replicas that no program uses, by name or address. Rotations do not wait for them.
#    postgres: postgresql://rollcall@127.0.0.1:5432/postgres  # URL of the PostgreSQL server itself, not of a connection pooler. The user in the URL is the issuer’s own, and needs CREATEROLE.
#    owner: app  # The database role that has the application’s privileges. The logins in `logins` act as this role.
#    log: /var/log/postgresql/postgresql-15-main.log  # Path of the server’s log file, which shows logins if `log_connections` is on. Use * for a part of the file name that changes. Without a log, the issuer cannot see every login, so usage is unverified.
#    # log_query: select rollcall.log_since($1)  # A SQL query that returns the server’s log lines since the time `$1`. Use it if the log is not on this host.
#    # log_command: [/usr/local/bin/postgres-log]  # An alternative to `log_query`: a program that prints a server’s log. The environment variable `LOG_HOST` specifies the server, and `LOG_SINCE` the start time.
#    pgbouncer: ["postgresql://rollcall@127.0.0.1:6432/pgbouncer"]  # URL of the admin console of each PgBouncer in front of the server. Without this setting, the issuer cannot see the clients of a PgBouncer, so they are unverified.
#    pgbouncer_password_file: /etc/rollcall/pgbouncer-password  # File that contains the password for the consoles in `pgbouncer`, if it differs from the password in `password_file`.
#    # redis: redis://rollcall@127.0.0.1:6379  # URL of a Redis or Valkey server, including the issuer’s own user. If `logins` is not set, a rotation changes only the password of the user `default`.
#    alternate: false  # Whether programs stay on the second login after a rotation. By default they return to the original login, with a new password. The exceptions are a secret that was imported before 0.4, and a PostgreSQL rotation that you advance yourself.
#    timeout: 30s  # How long one step may take; 30s by default, and at most 1m.

# Unix sockets on which the agent serves the SPIFFE Workload API (X.509 and JWT profiles).
#workload_api:
#  - socket: /run/rollcall/workload/api.sock  # Path of the Unix socket.
#    identity: /service/control-plane  # Identity that the socket serves. Every program that can open the socket receives the private key of this identity.
#    owner: api  # User that can open the socket; by default the user that the agent runs as.
#    group: api  # Group that can also open the socket; none by default.

# Unix sockets on which a local program can report the capacity of this host (its inventory) and read the lease that allows the host to run work. The program has no access to any key.
#daemon_api:
#  - socket: /run/rollcall/daemon.sock  # Path of the Unix socket.
#    owner: worker  # User that can open the socket; by default the user that the agent runs as.
#    group: worker  # Group that can also open the socket; none by default.
