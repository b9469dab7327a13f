/**
 * The programs of the field test in `member.ts` that send their secret to another system, as opposed to checking it.
 * Each has a script that configures it, and a `uses` check that finds out which value it really uses. Most send their
 * secret to the recorder, a test server that records the credentials that it receives.
 */
import { logsIn, type Program, sends, shows } from './program.ts';
import { HTTP_PORT, MQTT_PORT, SMTP_PORT } from './recorder.ts';

const RECORDER = `$RECORDER:${HTTP_PORT}`;
const GET = 'curl -fsS -m 20';
const SCRAPE = `${GET} 127.0.0.1:9187/metrics | grep -x 'pg_up 1'`;
const QUERY = "PGPASSWORD=of-the-client timeout 30 psql -XAtw -h /run/postgresql -p 6432 -U shop -c 'select 1'";
/** The real `psql` program. The one in Debian's `PATH` is a Perl wrapper that takes longer than the query. */
const PSQL = '/usr/lib/postgresql/15/bin/psql';

/** A script that prints the password in the next VRRP advertisement. */
const READ_VRRP = `python3 -c 'import socket
wire = socket.socket(socket.AF_INET, socket.SOCK_RAW, 112); wire.settimeout(20)
print(wire.recv(999)[-8:].decode())'`;

export const senders: readonly Program[] = [
  {
    name: 'timer-job',
    unit: 'report.service',
    setup: `(umask 077; echo "REPORT_TOKEN=$VALUE" > /etc/default/report)
cat > /etc/systemd/system/report.service << END
[Service]
Type=oneshot
EnvironmentFile=/etc/default/report
ExecStart=/usr/bin/curl -fsS -H "Authorization: Bearer \\\${REPORT_TOKEN}" http://${RECORDER}/timer-job
END
printf '[Timer]\\nOnActiveSec=1h\\n' > /etc/systemd/system/report.timer`,
    start: 'systemctl start report.timer',
    uses: sends('systemctl start report'),
  },
  {
    name: 'uwsgi',
    packages: ['uwsgi', 'uwsgi-plugin-python3'],
    unit: 'uwsgi.service',
    setup: `cat > /srv/app.py << END
import os
def application(_, start):
    start("200 OK", [])
    return [os.environ["API_TOKEN"].encode()]
END
cat > /etc/uwsgi/apps-available/app.ini << END
[uwsgi]
plugin = python3
http-socket = 127.0.0.1:3031
wsgi-file = /srv/app.py
env = API_TOKEN=$VALUE
END
ln -s ../apps-available/app.ini /etc/uwsgi/apps-enabled/`,
    start: 'systemctl restart uwsgi',
    uses: shows(`${GET} 127.0.0.1:3031`),
  },
  {
    name: 'mosquitto',
    packages: ['mosquitto'],
    unit: 'mosquitto.service',
    setup: `cat > /etc/mosquitto/conf.d/bridge.conf << END
connection upstream
address $RECORDER:${MQTT_PORT}
topic sensors/# out
notifications false
restart_timeout 2
remote_username mosquitto
remote_password $VALUE
END`,
    uses: sends('true'),
  },
  {
    name: 'alertmanager',
    packages: ['prometheus-alertmanager'],
    unit: 'prometheus-alertmanager.service',
    setup: `echo 'ARGS="--cluster.listen-address="' > /etc/default/prometheus-alertmanager
cat > /etc/prometheus/alertmanager.yml << END
route: { receiver: hook, group_by: ['...'], group_wait: 0s }
receivers:
  - name: hook
    webhook_configs:
      - url: http://${RECORDER}/alertmanager
        http_config:
          authorization:
            credentials: $VALUE
END`,
    uses: sends(`${GET} --json '[{"labels": {"alertname": "a'$(date +%s%N)'"}}]' 127.0.0.1:9093/api/v2/alerts`),
  },
  {
    name: 'apache2',
    packages: ['apache2'],
    unit: 'apache2.service',
    setup: `echo 'Listen 127.0.0.1:8080' > /etc/apache2/ports.conf
cat > /etc/apache2/conf-available/upstream.conf << END
ProxyPass /api http://${RECORDER}/apache2
RequestHeader set Authorization "Bearer $VALUE"
END
a2enmod headers proxy_http; a2enconf upstream`,
    uses: sends(`${GET} 127.0.0.1:8080/api`),
  },
  {
    name: 'php-fpm',
    packages: ['php8.2-fpm'],
    unit: 'php8.2-fpm.service',
    setup: `echo "env[API_TOKEN] = $VALUE" >> /etc/php/8.2/fpm/pool.d/www.conf
echo '<?php echo getenv("API_TOKEN");' > /var/www/html/pool.php
cat > /etc/nginx/sites-enabled/php << 'END'
server {
  listen 127.0.0.1:8090;
  root /var/www/html;
  location ~ [.]php$ { include snippets/fastcgi-php.conf; fastcgi_pass unix:/run/php/php8.2-fpm.sock; }
}
END`,
    uses: shows(`${GET} 127.0.0.1:8090/pool.php`),
  },
  {
    name: 'php-application',
    setup: `echo "<?php define('API_TOKEN', '$VALUE');" > /var/www/html/config.php
echo '<?php require "config.php"; echo API_TOKEN;' > /var/www/html/index.php`,
    uses: shows(`${GET} 127.0.0.1:8090/index.php`),
  },
  {
    name: 'keepalived',
    packages: ['keepalived'],
    unit: 'keepalived.service',
    length: 8,
    setup: `cat > /etc/keepalived/keepalived.conf << END
vrrp_instance web {
  state MASTER
  interface eth0
  virtual_router_id 51
  priority 100
  unicast_peer {
    $RECORDER
  }
  authentication {
    auth_type PASS
    auth_pass $VALUE
  }
  virtual_ipaddress {
    192.0.2.100
  }
}
END`,
    // A VRRP password has at most eight characters, so keepalived truncates a longer one on each peer.
    uses: async ({ control }, _, value) => (await control.run(READ_VRRP)) === value.slice(0, 8),
  },
  {
    name: 'postfix',
    packages: ['libsasl2-modules', 'postfix'],
    unit: 'postfix@-.service',
    setup: `(umask 077; echo "[$RECORDER]:${SMTP_PORT} postfix:$VALUE" > /etc/postfix/sasl_passwd)
postmap /etc/postfix/sasl_passwd
postconf myhostname=web.example.org inet_interfaces=loopback-only inet_protocols=ipv4 "relayhost=[$RECORDER]:${SMTP_PORT}" \\
  smtp_sasl_auth_enable=yes smtp_sasl_security_options=noanonymous smtp_sasl_password_maps=hash:/etc/postfix/sasl_passwd`,
    start: 'systemctl enable --now postfix postfix@-',
    uses: sends('echo Subject: test | sendmail someone@example.com'),
    transient: /cleanup|trivial-rewrite|smtp|tlsmgr|scache|bounce|error|proxymap/,
  },
  {
    name: 'supervisor',
    packages: ['supervisor'],
    unit: 'supervisor.service',
    // The unit's ExecStop only requests the shutdown, and systemd sends SIGTERM if supervisord still runs afterward.
    // The job keeps supervisord running until ExecStop has finished, so that every restart has that signal.
    setup: `cat > /srv/poll.py << END
import os, signal, subprocess, sys, time, urllib.request as http
def stop(*_):
    while subprocess.getoutput("systemctl show -P SubState supervisor") == "stop":
        time.sleep(0.1)
    sys.exit()
signal.signal(signal.SIGTERM, stop)
while True:
    http.urlopen(http.Request("http://${RECORDER}/supervisor", headers={"Authorization": os.environ["API_TOKEN"]}))
    time.sleep(1)
END
cat > /etc/supervisor/conf.d/poll.conf << END
[program:poll]
command=/usr/bin/python3 /srv/poll.py
environment=API_TOKEN="$VALUE"
END`,
    uses: sends('true'),
  },
  {
    name: 'postgres-exporter',
    packages: ['postgresql', 'prometheus-postgres-exporter'],
    unit: 'prometheus-postgres-exporter.service',
    login: 'exporter',
    setup: `sed -i "s|^DATA_SOURCE_NAME=.*|DATA_SOURCE_NAME='postgresql://exporter:$VALUE@$RECORDER:5432/exporter'|" \\
  /etc/default/prometheus-postgres-exporter`,
    caller: SCRAPE,
    uses: logsIn('exporter', SCRAPE),
  },
  {
    name: 'pgbouncer',
    packages: ['pgbouncer', 'postgresql'],
    unit: 'pgbouncer.service',
    login: 'pool',
    setup: `sed -i "/^\\[databases]/a shop = host=$RECORDER dbname=pool user=pool password=$VALUE" /etc/pgbouncer/pgbouncer.ini
echo '"shop" "of-the-client"' > /etc/pgbouncer/userlist.txt`,
    caller: QUERY,
    uses: logsIn('pool', QUERY),
    port: {
      flag: '--hold 127.0.0.1:6432',
      calls: `run env PGPASSWORD=of-the-client ${PSQL} -XAtw -h 127.0.0.1 -p 6432 -U shop -c 'select 1'`,
      otherSocket: QUERY,
    },
  },
  {
    name: 'docker-registry',
    packages: ['docker-registry'],
    unit: 'docker-registry.service',
    setup: `cat > /etc/docker/registry/config.yml << END
version: 0.1
storage:
  filesystem: { rootdirectory: /var/lib/docker-registry }
http: { addr: '127.0.0.1:5000' }
notifications:
  endpoints:
    - name: hook
      url: http://${RECORDER}/docker-registry
      timeout: 10s
      headers:
        Authorization: [Bearer $VALUE]
END`,
    uses: sends(`upload=$(${GET} -X POST -w '%header{location}' 127.0.0.1:5000/v2/app/blobs/uploads/)
      ${GET} -X PUT -H Content-Type:application/octet-stream -d layer "$upload&digest=sha256:$(printf layer | sha256sum | cut -c-64)"`),
  },
  {
    name: 'haproxy',
    packages: ['haproxy'],
    unit: 'haproxy.service',
    setup: `cat >> /etc/haproxy/haproxy.cfg << END
listen api
  bind 127.0.0.1:8070
  http-request set-header Authorization "Bearer $VALUE"
  server upstream ${RECORDER}
END`,
    uses: sends(`${GET} 127.0.0.1:8070/haproxy`),
  },
  {
    name: 'nginx',
    unit: 'nginx.service',
    setup: `cat > /etc/nginx/sites-available/api << END
server {
  listen 127.0.0.1:8060;
  location / {
    proxy_set_header Authorization "Bearer $VALUE";
    proxy_pass http://${RECORDER};
  }
}
END
ln -s ../sites-available/api /etc/nginx/sites-enabled/`,
    uses: sends(`${GET} 127.0.0.1:8060/nginx`),
  },
];
