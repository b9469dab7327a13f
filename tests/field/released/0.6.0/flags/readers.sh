# connect-a-service.md: Name a program, and Keep its port open
. "$here/servers"
secrets=sent units='rollcall-front-held from-arguments from-file held on-demand'

on_hub() {
  import sent --format keep
  rollcall rotation accept sent no_service --for all --reason 'These programs only send it'
}

on_host() {
  echo "token = $(first sent)" > /etc/from-file.conf
  echo "APP_TOKEN=$(first sent)" > /etc/readers.env
  echo "[mail.example.org]:587 app:$(first sent)" > /etc/postfix/sasl_passwd
  postmap /etc/postfix/sasl_passwd
  serve from-arguments "none $(first sent) 127.0.0.1:8001"
  serve from-file 'none /etc/from-file.conf 127.0.0.1:8002'
  serve held 'none env 0.0.0.0:8003' EnvironmentFile=/etc/readers.env
  serve on-demand 'none env 0.0.0.0:8004' EnvironmentFile=/etc/readers.env

  rollcall service connect from-arguments --yes
  rollcall service connect from-file /etc/from-file.conf --yes
  rollcall service connect held --hold :8003 --yes
  rollcall service connect on-demand --hold :8004 --on-demand --yes
  rollcall service connect /etc/postfix/sasl_passwd --reload-command '/usr/sbin/postmap /etc/postfix/sasl_passwd' --yes
  has_front held
}

# Nothing holds the requests at 8001 and 8002 during a restart.
call() { for port in 8003 8004; do get 127.0.0.1:$port; done; }

verify() {
  for port in $(seq 8001 8004); do has_loaded sent get --retry 5 --retry-connrefused "127.0.0.1:$port"; done
  [ "$(postmap -q '[mail.example.org]:587' /etc/postfix/sasl_passwd)" = "app:$(current sent)" ]
}
