# recipes.md: node_exporter
secrets=fleet-token units=prometheus-node-exporter

on_hub() { import fleet-token; }

on_host() {
  # The other collectors would read the hardware of the machine that runs the test.
  echo 'ARGS="--collector.disable-defaults --collector.time"' > /etc/default/prometheus-node-exporter
  cat > /etc/prometheus/web.yml.tmpl << 'END'
basic_auth_users:
  prometheus: {{send | bcrypt}}
END
  rollcall run --secret fleet-token --listen :9100 --grant prometheus
  edit prometheus-node-exporter << 'END'
[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret fleet-token --listen :9100 --basic-user prometheus --template /etc/prometheus/web.yml.tmpl \
  -- prometheus-node-exporter --web.listen-address 127.0.0.1:{port} --web.config.file {template} $ARGS
END
}

ask() { get -o /dev/null -u "prometheus:$2" "$1/metrics"; }
call() { ask 127.0.0.1:9100 "$(current fleet-token)"; }

verify() {
  own=$(journalctl -u $units -o cat | sed -n 's/.*"Listening on" address=//p' | tail -n 1)
  for address in 127.0.0.1:9100 "$own"; do only_new fleet-token ask "$address"; done
}
