# connect-a-service.md: An example
secrets='gitea-metrics gitea-db'
if [ "$(hostname)" = git-1 ]; then units=gitea; else units=prometheus; fi
first_login=postgresql://gitea:$(first gitea-db)@control:5432/gitea

on_hub() {
  echo "listen_addresses = 'control'" >> /etc/postgresql/15/main/postgresql.conf
  echo 'host gitea all samenet scram-sha-256' >> /etc/postgresql/15/main/pg_hba.conf
  systemctl start postgresql@15-main
  echo "create role gitea login password '$(first gitea-db)'; create database gitea owner gitea;" | runuser -u postgres -- psql -X
  printf '%s\n' "DATABASE_URL=$first_login" "METRICS_TOKEN=$(first gitea-metrics)" "SECRET_KEY=$(first gitea-key)" > gitea.env

  rollcall agent issuer-setup gitea-db --env-file gitea.env --variable DATABASE_URL --yes
  rollcall secret import gitea-db --env-file gitea.env --variable DATABASE_URL --issuer control --used-by git-1
  rollcall secret import gitea-metrics --env-file gitea.env --variable METRICS_TOKEN --used-by git-1 monitor-1
  rollcall secret import gitea-key --env-file gitea.env --variable SECRET_KEY --use fixed --used-by git-1
  rm gitea.env
}

on_host() { "set_up_$units"; }

set_up_gitea() {
  useradd --system --create-home --home-dir /var/lib/gitea git
  mkdir /etc/gitea
  cat > /etc/gitea/app.ini << END
WORK_PATH = /var/lib/gitea
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = 3001
ROOT_URL = http://git-1:3000/
DISABLE_SSH = true
[database]
DB_TYPE = postgres
HOST = control:5432
NAME = gitea
USER = gitea
PASSWD = $(first gitea-db)
[security]
INSTALL_LOCK = true
SECRET_KEY = $(first gitea-key)
[metrics]
ENABLED = true
TOKEN = $(first gitea-metrics)
[cron.update_checker]
ENABLED = false
END
  chown git /etc/gitea/app.ini
  unit gitea User=git 'ExecStart=/usr/local/bin/gitea web --config /etc/gitea/app.ini'
  systemctl start gitea
  eventually get 127.0.0.1:3001/api/healthz

  rollcall service connect gitea /etc/gitea/app.ini --secret gitea-metrics gitea-db \
      --listen :3000 --to 127.0.0.1:3001 --header Authorization --share-port --ready-path /metrics --yes
}

set_up_prometheus() {
  first gitea-metrics > /etc/prometheus/gitea-token
  cat > /etc/prometheus/prometheus.yml << 'END'
scrape_configs:
  - job_name: gitea
    scrape_interval: 3s
    authorization: { credentials_file: /etc/prometheus/gitea-token }
    static_configs: [{ targets: ["git-1:3000"] }]
END
  systemctl start prometheus

  rollcall service connect /etc/prometheus/gitea-token --reload-command /bin/true --yes
}

ask() { get -o /dev/null -H "Authorization: Bearer $2" "$1/metrics"; }
has_scraped_since() { get 127.0.0.1:9090/api/v1/query --data-urlencode "query=timestamp(gitea_users) > $1" | grep '"value"'; }

call() {
  get git-1:3000/api/v1/repos/search
  if [ $units = prometheus ]; then ask git-1:3000 "$(cat /etc/prometheus/gitea-token)"; fi
}

verify() {
  call
  refused ask git-1:3000 "$(first gitea-metrics)"
  if [ $units = prometheus ]; then
    eventually has_scraped_since "$(date +%s)"
  else
    refused ask 127.0.0.1:3001 "$(first gitea-metrics)"
    grep "$(first gitea-key)" /etc/gitea/app.ini
    psql -Xw "$first_login" -c '' 2>&1 | grep 'authentication failed'
  fi
}
