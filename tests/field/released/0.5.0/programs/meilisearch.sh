# recipes.md: Meilisearch
secrets=meilisearch units=meilisearch

on_hub() { import meilisearch; }

on_host() {
  user_and_unit meilisearch
  rollcall run --secret meilisearch --listen :7700 --grant meilisearch
  edit meilisearch << 'END'
[Service]
ExecStart=
ExecStart=/usr/bin/rollcall run --secret MEILI_MASTER_KEY=meilisearch --listen :7700 --to 127.0.0.1:7701 \
  --header Authorization --share-port --ready-path /keys \
  -- meilisearch --env production --no-analytics --http-addr 127.0.0.1:7701
END
}

ask() { get -H "Authorization: Bearer $2" "127.0.0.1:$1/keys"; }
call() { ask 7700 "$(current meilisearch)"; }
verify() { for port in 7700 7701; do only_new meilisearch ask $port; done; }
