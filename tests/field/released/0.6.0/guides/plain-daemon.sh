# recipes.md: A plain daemon
secrets=fleet-token units='rollcall-front-node-daemon node-daemon'

on_hub() {
  mkdir -p /etc/cron.d
  echo "NODE_TOKEN=$(first fleet-token)" | tee /etc/node.env > /etc/cron.d/report
  echo '* * * * * root curl -fsS -H "X-Node-Token: $NODE_TOKEN" 127.0.0.1:8080' >> /etc/cron.d/report
  install "$field/adopt/files/node-daemon" /usr/local/bin
  cp "$field/adopt/files/node-daemon.service" /etc/systemd/system
  systemctl start node-daemon
  eventually call

  rollcall secret import fleet-token --env-file /etc/node.env --variable NODE_TOKEN --format keep
  rollcall secret scan fleet-token || [ $? = 3 ]
}

on_host() {
  on_terminal 'rollcall service connect node-daemon.service /etc/node.env'
  on_terminal 'rollcall service connect /etc/cron.d/report'
  has_front node-daemon
}

call() { sed 's/^[* ]*root //' /etc/cron.d/report | sh; }

verify() {
  call
  . /etc/node.env
  echo "$NODE_TOKEN" | grep -Ex '[0-9a-f]{48}'
  get -H "X-Node-Token: $NODE_TOKEN" 127.0.0.1:8080
  refused get -H "X-Node-Token: $(first fleet-token)" 127.0.0.1:8080
}

# Only without its front does the daemon itself say which token it has loaded.
afterwards() {
  rollcall service remove node-daemon
  verify
}
