# recipes.md: InfluxDB
secrets=influxdb units='rollcall-front-influxdb influxdb'

on_hub() { import influxdb; }

on_host() {
  printf 'INFLUXDB_%s\n' REPORTING_DISABLED=true BIND_ADDRESS=127.0.0.1:8088 > /etc/default/influxdb
  sed -i "/^\[http\]/a auth-enabled = true\nshared-secret = \"$(first influxdb)\"" /etc/influxdb/influxdb.conf
  systemctl start influxdb
  eventually get 127.0.0.1:8086/query --data-urlencode "q=CREATE USER admin WITH PASSWORD 'admin' WITH ALL PRIVILEGES"
  rollcall service connect influxdb /etc/influxdb/influxdb.conf --listen :8086 \
      --jwt --share-port --ready-path '/query?q=SHOW+DATABASES' --yes
  has_front influxdb
}

ask() { get -H "Authorization: Bearer $(jwt "$1" '"username":"admin"')" '127.0.0.1:8086/query?q=SHOW+DATABASES'; }
call() { ask "$(current influxdb)"; }
verify() { only_new influxdb ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove influxdb
  verify
}
