# rotate-a-key.md: A key that encrypts. The same command lines now give the unit a front instead of a wrapper
secrets=data-key units='rollcall-front-web web'

on_hub() {
  install -d -o www-data /srv/web /srv/web/cgi-bin
  cd /srv/web
  echo "DATA_KEY=$(first_key data-key)" > app.env
  rollcall secret import data-key --env-file ./app.env --variable DATA_KEY --use encrypts --list OLD_DATA_KEY=comma
}

on_host() {
  cd /srv/web
  for folder in . cgi-bin; do install "$here/manage" $folder; done
  DATA_KEY=$(first_key data-key) ./manage write
  cp data archive
  unit web User=www-data WorkingDirectory=/srv/web EnvironmentFile=/srv/web/app.env \
    'ExecStart=/usr/bin/python3 -m http.server --cgi 8000'
  systemctl start web
  eventually call
  rollcall service connect web --hold :8000 --reencrypt './manage reencrypt' --verify './manage read-all' --yes
  has_front web
}

call() { get 127.0.0.1:8000/cgi-bin/manage | grep -x record; }

verify() {
  call
  get '127.0.0.1:8000/cgi-bin/manage?archive' | grep -x unreadable
}
