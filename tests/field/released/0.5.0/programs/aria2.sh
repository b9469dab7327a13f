# recipes.md: aria2
secrets=aria2 units=aria2

on_hub() { import aria2; }

on_host() {
  user_and_unit aria2
  cat > /etc/aria2.conf.tmpl << 'END'
enable-rpc=true
rpc-secret={{send}}
enable-dht=false
END
  rollcall run --secret aria2 --listen :6800 --grant aria2
  edit aria2 << 'END'
[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret aria2 --listen :6800 --to 127.0.0.1:6801 \
  --body-field params.0 --body-field params.0.*.params.0 --template /etc/aria2.conf.tmpl \
  -- aria2c --conf-path {template} --rpc-listen-port 6801
END
}

ask() { get --json '{"jsonrpc":"2.0","id":1,"method":"aria2.getVersion","params":["token:'"$2"'"]}' "127.0.0.1:$1/jsonrpc"; }
call() { ask 6800 "$(current aria2)"; }
verify() { for port in 6800 6801; do only_new aria2 ask $port; done; }
