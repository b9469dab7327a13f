# rotate-a-key.md: A key that signs. connect-a-service.md: Keep its port open
secrets=session units=site

on_hub() {
  mkdir /srv/site
  cd /srv/site
  echo "SECRET_KEY=$(first session)" > app.env
  rollcall secret import session --env-file ./app.env --variable SECRET_KEY --use signs --lifetime 10s --list SECRET_KEY_FALLBACKS=json
}

on_host() {
  unit site Type=notify User=www-data "WorkingDirectory=$here" EnvironmentFile=/srv/site/app.env \
    'ExecStart=/usr/bin/gunicorn --bind 0.0.0.0:8100 sessions'
  systemctl start site
  log_in 127.0.0.1:8100
  rollcall service connect site /srv/site/app.env --hold :8100 --on-demand --yes
}

call() { visit 127.0.0.1:8100; }
verify() { only_new_cookie 127.0.0.1:8100; }
