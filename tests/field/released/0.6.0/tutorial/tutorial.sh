# tutorial.md, from step 4. connect-a-service.md: its four commands
secrets=node-token units='rollcall-front-node-daemon node-daemon'
. "$here/daemon"

on_hub() {
  echo "NODE_TOKEN=$(first node-token)" > node.env
  on_terminal 'rollcall secret import --env-file ./node.env --ask' 'What is NODE_TOKEN for' sent
  rm node.env
  rollcall secret scan || [ $? = 3 ]
  rollcall rotation plan node-token
}

on_host() {
  # One host takes the proposal, and the other names its programs.
  if [ "$(hostname)" = web-1 ]; then
    on_terminal 'rollcall service connect'
  else
    connect_by_name
  fi
  eventually rollcall service check
  has_front node-daemon
}

# Only without its front does the daemon itself say which token it has loaded.
afterwards() {
  rollcall service remove node-daemon
  verify
}
