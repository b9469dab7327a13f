# compose.md. The database is on `web-2` and the server's published port is 8001, because Wagtail has the usual ports.
secrets='shop-database shop-api-token shop-secret-key' units='rollcall-front-compose-shop-web-*'
. "$here/projects"

first_url=postgres://shop:$(first shop-database)@db:5432/shop

variables() {
  printf '%s\n' "DATABASE_URL=$first_url" "API_TOKEN=$(first shop-api-token)" "SECRET_KEY=$(first shop-secret-key)" \
    "SECRET_KEY_FALLBACKS='[]'"
}

deploy() {
  install_docker
  mkdir /srv/shop
  cd /srv/shop
  variables > .env
  cp "$here/shop.py" .
  cat > compose.yaml << 'END'
x-app: &app
  image: cms
  command: python -B /shop.py
  env_file: .env
  volumes: ["./shop.py:/shop.py:ro"]
services:
  web: { <<: *app, ports: ["8001:8000"] }
  worker: { <<: *app, ports: ["127.0.0.1:8002:8000"] }
END
  if [ "$(hostname)" = web-2 ]; then
    cat >> compose.yaml << 'END'
  db:
    image: postgres
    stop_signal: SIGINT
    environment: [POSTGRES_USER=shop, POSTGRES_PASSWORD]
    ports: ["5432:5432"]
END
    POSTGRES_PASSWORD=$(first shop-database) docker compose up -d --wait
    eventually docker compose exec -T db pg_isready -h db
    # The guide imports first. The hub would then alert about the missing issuer, and any alert fails the run.
    rollcall agent issuer-setup shop-database --env-file /srv/shop/.env --variable DATABASE_URL --yes
  else
    sed -i '/^  env_file/a\  extra_hosts: ["db:192.0.2.3"]' compose.yaml
    docker compose up -d --wait
  fi
}

on_hub() {
  remove_conda
  variables > shop.env
  on_terminal 'rollcall secret import --env-file shop.env --ask' 'Which host manages the login' web-2 \
    'What is API_TOKEN for' sent 'What is SECRET_KEY for' signs 'How long must a signature stay valid' 20s
  rm shop.env
  rollcall secret scan || [ $? = 3 ]
}

on_host() {
  rollcall service add caller-shop-api-token --secret shop-api-token --send-only
  rollcall service connect compose:shop/worker --yes
  rollcall service connect compose:shop/web --secret shop-api-token shop-database shop-secret-key \
      --listen :8000 --header Authorization --share-port --ready-path /api/orders --yes
}

ask() { get -H "Authorization: Bearer $2" "$1:${port:-8001}/api/orders"; }
call() { on_either_host ask "$(current shop-api-token)"; }
digest() { printf %s "$1" | sha256sum | cut -c 1-64; }

verify() {
  . /srv/shop/.env
  [ "$DATABASE_URL" != "$first_url" ]
  [ "$SECRET_KEY" != "$(first shop-secret-key)" ]
  for port in 8001 8002; do
    eventually only_new shop-api-token ask 127.0.0.1
    [ "$(ask 127.0.0.1 "$API_TOKEN")" = "$(digest "$DATABASE_URL") $(digest "$API_TOKEN") $(digest "$SECRET_KEY")" ]
  done
  unset port
  psql -Xw "postgres://shop:$(first shop-database)@web-2/shop" -c '' 2>&1 | grep 'authentication failed'
}

afterwards() {
  rollcall service remove compose:shop/web
  verify
}
