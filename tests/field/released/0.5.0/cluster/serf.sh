# recipes.md: Serf
secrets=gossip units=serf

on_hub() {
  echo "GOSSIP_KEY=$(first_key gossip)" > gossip.env
  rollcall secret import gossip --env-file gossip.env --variable GOSSIP_KEY --use signs --lifetime 20s
  rm gossip.env
}

on_host() {
  mkdir -p /etc/serf
  sed 's/, "node-3"//' "$field/serf/files/serf.json" > /etc/serf/serf.json
  echo '{{accept | list}}' > /etc/serf/keyring.tmpl
  rollcall service add serf --secret gossip --template /etc/serf/keyring.tmpl --restart-unit serf
  eventually has_both_nodes
}

has_both_nodes() { [ "$(serf members -status alive | wc -l)" = 2 ]; }

# The nodes call each other.
call() { [ "$(journalctl -u serf | grep -Eci 'EventMemberFailed|could decrypt|Decrypt packet failed')" = 0 ]; }

verify() {
  eventually has_both_nodes
  keys=$(serf keys -list | awk '/\[.\/2\]/ { print $1 }')
  [ "$keys" = "$(cat /etc/rollcall/tokens/serf/send)" ]
  [ "$keys" != "$(first_key gossip)" ]
}
