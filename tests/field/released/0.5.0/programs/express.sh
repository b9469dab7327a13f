# recipes.md: Express sessions
secrets=session units=web

on_hub() {
  echo "SESSION_SECRET=$(first session)" | tee app.env > /etc/app.env
  rollcall secret import session --env-file app.env --variable SESSION_SECRET \
      --use signs --lifetime 20s --list PREVIOUS_SECRETS=json
  rm app.env
}

on_host() {
  cp "$field/sessions/files/app.cjs" /srv
  cp "$field/sessions/files/web.service" /etc/systemd/system
  systemctl start web
  eventually log_in 127.0.0.1:8000
  rollcall service connect web --secret session --hold :8000 --yes
}

call() { visit 127.0.0.1:8000; }
verify() { only_new_cookie 127.0.0.1:8000; }
