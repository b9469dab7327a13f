# recipes.md: A plain daemon
secrets=fleet-token units=node-daemon

on_hub() {
  mkdir -p /etc/cron.d
  echo "NODE_TOKEN=$(first fleet-token)" | tee /etc/node.env > /etc/cron.d/report
  echo '* * * * * root curl -fsS -H "X-Node-Token: $NODE_TOKEN" 127.0.0.1:8080' >> /etc/cron.d/report
  install "$field/adopt/files/node-daemon" /usr/local/bin
  cp "$field/adopt/files/node-daemon.service" /etc/systemd/system
  systemctl start node-daemon
  eventually call

  rollcall secret import fleet-token --env-file /etc/node.env --variable NODE_TOKEN
  rollcall secret scan fleet-token || [ $? = 3 ]
}

on_host() {
  rollcall service connect node-daemon.service /etc/node.env --listen :8080 --yes
  rollcall service connect /etc/cron.d/report --yes
  rollcall rotation accept fleet-token backend_exposed --for service:node-daemon --reason firewall
}

call() { sed 's/^[* ]*root //' /etc/cron.d/report | sh; }

verify() {
  call
  . /etc/node.env
  get -H "X-Node-Token: $NODE_TOKEN" 127.0.0.1:8080
  refused get -H "X-Node-Token: $(first fleet-token)" 127.0.0.1:8080
  # Only the daemon can say what it has loaded, so ask it at the port in its own arguments.
  port=$(systemctl status -l -n 0 node-daemon | sed -n 's/.*python3 .* --port //p')
  get -H "X-Node-Token: $NODE_TOKEN" "127.0.0.1:$port"
}
