# connect-a-service.md: If it stores a hash
. "$here/servers"
secrets='hashed other' units='hash-variable hash-link'

on_hub() {
  import hashed
  import other
}

on_host() {
  echo '{{send | sha256}}' > /etc/hash.tmpl
  for name in $units; do user_and_unit "$name"; done
  rollcall run --secret hashed --secret OTHER_TOKEN=other --listen :8020 --grant hash-variable
  edit hash-variable << END
[Service]
ExecStart=/usr/bin/rollcall run --secret hashed --secret OTHER_TOKEN=other --listen :8020 --to 127.0.0.1:9020 --template /etc/hash.tmpl \
  -- env APP_TOKEN={template} $server hash env 127.0.0.1:9020
END
  rollcall run --secret hashed --listen :8021 --grant hash-link
  edit hash-link << END
[Service]
ExecStart=/usr/bin/rollcall run --secret hashed --listen :8021 --to 127.0.0.1:9021 --template /etc/hash.tmpl \
  -- sh -c 'ln -sf {template} /var/lib/hash-link/hash && exec $server hash /var/lib/hash-link/hash 127.0.0.1:9021'
END
}

ask() { get -H "X-Node-Token: $2" "127.0.0.1:$1"; }
call() { for port in 8020 8021; do ask $port "$(current hashed)"; done; }

verify() {
  for port in 8020 8021 9020 9021; do only_new hashed ask $port; done
  has_loaded other ask 8020/other "$(current hashed)"
}
