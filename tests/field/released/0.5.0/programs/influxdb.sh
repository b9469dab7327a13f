# recipes.md: InfluxDB
secrets=influxdb units=influxdb

on_hub() { import influxdb; }

on_host() {
  printf 'INFLUXDB_%s\n' REPORTING_DISABLED=true BIND_ADDRESS=127.0.0.1:8088 HTTP_AUTH_ENABLED=true > /etc/default/influxdb
  systemctl start influxdb
  eventually get 127.0.0.1:8086/query --data-urlencode "q=CREATE USER admin WITH PASSWORD 'admin' WITH ALL PRIVILEGES"
  rollcall run --secret influxdb --listen :8086 --grant influxdb
  edit influxdb << 'END'
[Service]
Environment=INFLUXDB_HTTP_BIND_ADDRESS=127.0.0.1:8186
ExecStart=
ExecStart=/usr/bin/rollcall run --secret INFLUXDB_HTTP_SHARED_SECRET=influxdb --listen :8086 --to 127.0.0.1:8186 \
  --jwt --share-port --ready-path /query?q=SHOW+DATABASES \
  -- influxd -config /etc/influxdb/influxdb.conf
END
}

ask() { get -H "Authorization: Bearer $(jwt "$2" '"username":"admin"')" "127.0.0.1:$1/query?q=SHOW+DATABASES"; }
call() { ask 8086 "$(current influxdb)"; }
verify() { for port in 8086 8186; do only_new influxdb ask $port; done; }
