# connect-a-service.md: How does the program read it? Can it run twice?
. "$here/servers"
secrets=app units='rereads app from-arguments from-file twice once configured'

on_hub() { import app --format keep; }

on_host() {
  mkdir /etc/app
  first app > /etc/app/token
  echo "token = $(first app)" | tee /etc/app.conf > /etc/from-file.conf
  echo "APP_TOKEN=$(first app)" > /etc/readers.env
  echo "exec $server none env 0.0.0.0:8007" > /etc/configured
  serve rereads 'reread /etc/app/token 127.0.0.1:8001'
  serve app 'none /etc/app.conf 127.0.0.1:8002' 'ExecReload=/bin/sh -c "kill -HUP $MAINPID"'
  serve from-arguments "none $(first app) 127.0.0.1:8003"
  serve from-file 'none /etc/from-file.conf 127.0.0.1:8004'
  serve twice 'none env 0.0.0.0:8005' EnvironmentFile=/etc/readers.env
  serve once 'none env 0.0.0.0:8006' EnvironmentFile=/etc/readers.env
  unit configured EnvironmentFile=/etc/readers.env 'ExecStart=/bin/sh /etc/configured'
  systemctl start configured

  rollcall service connect /etc/app/token --reload-command /bin/true --yes
  rollcall service connect /etc/app.conf --reload-unit app.service --yes
  rollcall service connect from-arguments --yes
  rollcall service connect from-file /etc/from-file.conf --yes
  rollcall service connect twice --hold :8005 --to {port} --yes
  rollcall service connect once --hold :8006 --yes
  sed -i s/0.0.0.0:8007/127.0.0.1:8008/ /etc/configured
  rollcall service connect configured --hold :8007 --to 127.0.0.1:8008 --yes
  rollcall rotation accept app no_service --for all --reason 'These programs only send it'
}

# Nothing holds the requests at 8003 and 8004 during a restart.
call() { for port in 8001 8002 8005 8006 8007; do get 127.0.0.1:$port; done; }

verify() {
  current app | grep -Ex '[0-9a-f]{48}'
  for port in $(seq 8001 8007); do has_loaded app get --retry 5 --retry-connrefused "127.0.0.1:$port"; done
}

afterwards() {
  rollcall service remove once
  has_loaded app get 127.0.0.1:8006
}
