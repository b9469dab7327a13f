# recipes.md: node_exporter
secrets=fleet-token units='rollcall-front-prometheus-node-exporter prometheus-node-exporter'

on_hub() { import fleet-token; }

on_host() {
  # The other collectors would read the hardware of the machine that runs the test.
  echo 'ARGS="--web.config.file=/etc/prometheus/web.yml --collector.disable-defaults --collector.time"' \
    > /etc/default/prometheus-node-exporter
  hash=$(python3 -W ignore -c "import crypt; print(crypt.crypt('$(first fleet-token)', crypt.mksalt(crypt.METHOD_BLOWFISH, rounds=16)))")
  printf 'basic_auth_users:\n  prometheus: %s\n' "$hash" > /etc/prometheus/web.yml
  systemctl start prometheus-node-exporter
  eventually ask "$(first fleet-token)"
  rollcall service connect prometheus-node-exporter /etc/prometheus/web.yml --listen :9100 --basic-user prometheus --yes
  has_front prometheus-node-exporter
}

ask() { get -o /dev/null -u "prometheus:$1" 127.0.0.1:9100/metrics; }
call() { ask "$(current fleet-token)"; }
verify() { only_new fleet-token ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove prometheus-node-exporter
  verify
}
