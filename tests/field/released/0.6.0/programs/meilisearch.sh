# recipes.md: Meilisearch
secrets=meilisearch units='rollcall-front-meilisearch meilisearch'

on_hub() { import meilisearch; }

on_host() {
  printf '%s\n' 'env = "production"' "master_key = \"$(first meilisearch)\"" 'http_addr = "0.0.0.0:7700"' \
    'no_analytics = true' > /etc/meilisearch.toml
  start_as_user meilisearch '/usr/local/bin/meilisearch --config-file-path /etc/meilisearch.toml'
  eventually ask "$(first meilisearch)"
  rollcall service connect meilisearch --listen :7700 --header Authorization --share-port --ready-path /keys --yes
  has_front meilisearch
}

ask() { get -H "Authorization: Bearer $1" 127.0.0.1:7700/keys; }
call() { ask "$(current meilisearch)"; }
verify() { only_new meilisearch ask; }

# Only without its front does the program itself say which version it has loaded.
afterwards() {
  rollcall service remove meilisearch
  verify
}
