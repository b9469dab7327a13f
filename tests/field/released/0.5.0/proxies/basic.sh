# recipes.md: nginx with Basic authentication
secrets=fleet-token units=nginx

on_hub() { import fleet-token; }

on_host() {
  mkdir /srv/metrics
  echo 'jobs 1' > /srv/metrics/metrics
  systemd-run python3 -m http.server --bind 127.0.0.1 --directory /srv/metrics 9084
  nginx_site metrics 8084 9084 add
}

add() {
  rollcall service add metrics --secret fleet-token --proxy nginx --url http://127.0.0.1:8084/metrics \
      --basic-user prometheus
}

ask() { get -u "$1:$2" 127.0.0.1:8084/metrics; }
call() { ask prometheus "$(current fleet-token)"; }

verify() {
  only_new fleet-token ask prometheus
  refused ask other "$(current fleet-token)"
}
