# recipes.md: Wagtail in Docker Compose
secrets='cms-db cms-token cms-key' units='rollcall-front-compose-cms-web-*'
. "$here/projects"

variables() {
  printf '%s\n' POSTGRES_USER=cms "POSTGRES_PASSWORD=$(first cms-db)" "DATABASE_URL=postgres://cms:$(first cms-db)@db:5432/cms" \
    "API_TOKEN=$(first cms-token)" "SECRET_KEY=$(first cms-key)" "SECRET_KEY_FALLBACKS='[]'"
}

deploy() {
  install_docker
  install -d -o www-data /srv/cms/notes
  cd /srv/cms
  variables > .env
  cp "$files/compose.yaml" .
  if [ "$(hostname)" = web-1 ]; then
    cp "$files/with-database.yaml" compose.override.yaml
    docker compose run --rm -T web python manage.py migrate
    docker compose up -d --wait
    rollcall agent issuer-setup cms-db --env-file .env --variable DATABASE_URL --yes
  else
    cp "$files/without-database.yaml" compose.override.yaml
  fi
}

on_hub() {
  remove_conda
  variables > .env
  rollcall secret import cms-db --env-file .env --variable DATABASE_URL --issuer web-1 --used-by web-1,web-2
  rollcall secret import cms-token --env-file .env --variable API_TOKEN --format keep
  rollcall secret import cms-key --env-file .env --variable SECRET_KEY --used-by web-1,web-2 \
      --use signs --lifetime 20s --list SECRET_KEY_FALLBACKS=json
  rm .env
}

on_host() {
  cd /srv/cms
  docker compose up -d --wait
  rollcall service add caller-cms-token --secret cms-token --send-only
  rollcall service connect compose:cms/web --secret cms-token --secret cms-db --secret cms-key \
      --listen :8000 --header Authorization --share-port --ready-path /api/pages/ --yes
  rollcall service connect compose:cms/worker --start-timeout 10s --yes
}

ask() { get -H "Authorization: Bearer $2" "$1:8000/api/pages/"; }
call() { on_either_host ask "$(current cms-token)"; }
digest() { python3 -c 'import hashlib, sys; print(hashlib.blake2s(sys.argv[1].encode()).hexdigest())' "$1"; }

verify() {
  eventually only_new cms-token ask "$(hostname)"
  # At each start, a program writes the digests of its password, token and key to this file.
  for program in web worker; do
    loaded=$(grep "\"$program\"" /srv/cms/notes/starts | tail -n 1)
    echo "$loaded" | grep "$(digest "$(current cms-token)")"
    for secret in $secrets; do
      if echo "$loaded" | grep "$(digest "$(first "$secret")")"; then return 1; fi
    done
  done
  psql -Xw "postgres://cms:$(first cms-db)@web-1/cms" -c '' 2>&1 | grep 'authentication failed'
}
