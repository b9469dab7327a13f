# recipes.md: aria2
secrets=aria2 units='rollcall-front-aria2 aria2'

on_hub() { import aria2; }

on_host() {
  printf '%s\n' enable-rpc=true rpc-listen-all=true "rpc-secret=$(first aria2)" enable-dht=false > /etc/aria2.conf
  start_as_user aria2 '/usr/bin/aria2c --conf-path=/etc/aria2.conf'
  eventually ask "$(first aria2)"
  rollcall service connect aria2 --listen :6800 --body-field params.0 --body-field 'params.0.*.params.0' --yes
  has_front aria2
}

ask() { get --json '{"jsonrpc":"2.0","id":1,"method":"aria2.getVersion","params":["token:'"$1"'"]}' 127.0.0.1:6800/jsonrpc; }
call() { ask "$(current aria2)"; }
verify() { only_new aria2 ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove aria2
  verify
}
