# recipes.md: Flask with Fernet
secrets=data-key units=notes

on_hub() {
  printf 'bind control\nprotected-mode no\n' >> /etc/redis/redis.conf
  systemctl start redis-server
  echo "FERNET_KEY=$(first_key data-key)" > app.env
  rollcall secret import data-key --env-file app.env --variable FERNET_KEY --use encrypts --list comma
  rm app.env
}

on_host() {
  echo "FERNET_KEY=$(first_key data-key)" > /etc/app.env
  cp "$field/fernet/files/notes.py" /srv
  cp "$field/fernet/files/notes.service" /etc/systemd/system
  systemctl start notes
  call
  rollcall service connect notes --secret data-key --hold :8000 \
      --reencrypt 'python3 notes.py reencrypt' --verify 'python3 notes.py read' --yes
}

call() { get 127.0.0.1:8000; }

verify() {
  call
  . /etc/app.env
  FERNET_KEY=${FERNET_KEY%%,*} python3 /srv/notes.py read
  FERNET_KEY=$(first_key data-key) python3 /srv/notes.py read 2>&1 | grep InvalidToken
}
