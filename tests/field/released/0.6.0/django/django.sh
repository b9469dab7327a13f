# recipes.md: Django
secrets='shop-database shop-redis shop-secret-key' units='rollcall-front-web api web worker'

on_hub() {
  sh -e "$field/django/files/servers.sh" "$(hostname -i)"
  # The other hosts fetch the variables from here.
  mkdir /run/shop
  cp /run/first.env /run/shop
  systemd-run python3 -m http.server --bind control --directory /run/shop 8000
  cp /run/first.env shop.env
  rollcall secret import --env-file shop.env --issuer control --used-by web-1,web-2,web-3 > fleet.yaml
  /usr/local/bin/python3 "$here/merge.py" fleet.yaml << 'END'
secrets:
  shop-database:
    policy: { unattended: true }
  shop-redis:
    policy: { unattended: true }
    accepted_risks:
      - { code: logins_unseen, for: "issuer:control", reason: Short jobs get the login from Rollcall }
  shop-secret-key:
    use: signs
    lifetime: 20s
    list: SECRET_KEY_FALLBACKS=json
    policy: { every: 90d, unattended: true }
END
  rollcall agent issuer-setup shop-database --env-file shop.env --variable DATABASE_URL --yes
  rollcall agent issuer-setup shop-redis --env-file shop.env --variable REDIS_URL --yes --admin-password-file /run/redis-admin
  rollcall apply --file fleet.yaml --env-file shop.env
  rm shop.env
}

on_host() {
  get -o /run/first.env control:8000/first.env
  printf 'PYTHONPATH=/usr/local/lib/python3.11/site-packages\nPATH=/usr/bin\n' | cat /run/first.env - > /etc/shop.env
  for name in api web worker; do
    mkdir "/srv/$name"
    cp -r "$field/django/files/shop" "/srv/$name"
    cp "$field/django/files/$name.service" /etc/systemd/system
  done
  systemctl start api web worker
  log_in 127.0.0.1:8000
  rollcall service connect api --hold :8100 --to {port} --yes
  rollcall service connect web --hold :8000 --yes
  rollcall service connect worker --yes
  has_front web
}

call() {
  visit 127.0.0.1:8000
  for port in 8000 8100; do get 127.0.0.1:$port/browse; done
}

is_shipped() { (. /etc/shop.env && psql -XAt "$DATABASE_URL" -c "select shipped from orders where id = $1") | grep -x t; }

verify() {
  call
  for port in 8000 8100; do only_new_cookie 127.0.0.1:$port; done
  eventually is_shipped "$(get 127.0.0.1:8100/order)"
  . /run/first.env
  psql -Xw "$DATABASE_URL" -c '' 2>&1 | grep 'authentication failed'
  redis-cli -u "$REDIS_URL" ping 2>&1 | grep WRONGPASS
}
