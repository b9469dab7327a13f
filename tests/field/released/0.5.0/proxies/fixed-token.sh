# recipes.md: A daemon with one fixed token
secrets=fleet-token units='daemon nginx'

on_hub() { import fleet-token; }

on_host() {
  echo "NODE_TOKEN=$(first inner)" > /etc/daemon.env
  sed 's/node.env/daemon.env/; s/("", /("127.0.0.1", /' "$field/adopt/files/node-daemon" > /srv/daemon.py
  unit daemon 'ExecStart=/usr/bin/python3 /srv/daemon.py --port 9083'
  systemctl start daemon
  nginx_site daemon 8083 9083 add
}

add() {
  rollcall service add daemon --secret fleet-token --proxy nginx --url http://127.0.0.1:8083/status \
      --inner-token-file /etc/daemon.env --inner-token-variable NODE_TOKEN
}

ask() { get -H "X-Node-Token: $1" 127.0.0.1:8083/status; }
call() { ask "$(current fleet-token)"; }
verify() { only_new fleet-token ask; }
