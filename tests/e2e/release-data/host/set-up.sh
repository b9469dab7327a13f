# Starts programs with secrets of each kind, and connects them to a hub on the same host.
cd /srv
hex() { openssl rand -hex 24; }

# `unit NAME PORT [SETTING]`
unit() {
  printf '%s\n' '[Service]' User=www-data WorkingDirectory=/srv "EnvironmentFile=/srv/$1.env" \
    "ExecStart=/usr/bin/python3 app.py 127.0.0.1:$2" "${3-}" > "/etc/systemd/system/$1.service"
  systemctl start "$1"
}

token=$(hex)
printf '# Grüße\nNODE_TOKEN="%s"\nREGION=west\n' "$token" > api.env
echo "SECRET_KEY=$(hex)" > web.env
printf 'DATA_KEY=%s\nPEPPER=%s\n' "$(openssl rand -base64 32)" "$(hex)" > notes.env
printf 'MAIL_KEY=%s\nMAIL_PREVIOUS_KEYS=\n' "$(hex)" > mail.env
echo "QUEUE_TOKEN=$(hex)" > worker.env
echo 'DATABASE_URL=postgresql://shop:s3cret@127.0.0.1:5432/shop' > shop.env
printf 'PGDATABASE=shop\nPGUSER=shop\nPGPASSWORD=s3cret\n' > backup.env
echo 'DATABASE_URL=postgresql://blog:hunter2@127.0.0.1:5432/blog' > blog.env
echo "0 3 * * * root curl -fsS -H 'X-Node-Token: $token' 127.0.0.1:8001/variable/REGION" > report.cron
printf '{"token": "%s",\r\n "url": "http://api/?token=%s"}\r\n' "$token" "$token" | iconv -t UTF-16 > client.json
echo "server { listen 127.0.0.1:8000; location / {
  proxy_set_header X-Node-Token $token; proxy_pass http://127.0.0.1:8001; } }" > gateway.conf
ln -s /srv/gateway.conf /etc/nginx/conf.d
install -d -o www-data notes
chgrp www-data ./*.env
chmod 640 ./*.env

systemctl start postgresql@15-main nginx
runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1 << SQL
create role shop login password 's3cret';
create role blog login password 'hunter2';
create database shop owner shop;
create database blog owner blog;
SQL
unit api 8001
unit web 8002
unit notes 8003
unit mail 8004
unit worker 8005 "ExecStartPre=/bin/sh -c 'while [ -e /run/slow-start ]; do sleep 1; done'"
printf '%s\n' '[Service]' Type=oneshot User=www-data EnvironmentFile=/srv/api.env \
  'ExecStart=/usr/bin/curl -fsS -H X-Node-Token:${NODE_TOKEN} 127.0.0.1:8001' > /etc/systemd/system/job.service

printf 'heartbeat: 1s\nquiet_window: 4s\n' >> /etc/rollcall/hub.yaml
rollcall hub init --listen 127.0.0.1:7443 --start
rm /var/lib/rollcall.offline-root-key*
rollcall host join-token --hosts control --token-out /run/join-token
rollcall agent join < /run/join-token

rollcall secret import token --env-file api.env --variable NODE_TOKEN
rollcall secret import queue --env-file worker.env --variable QUEUE_TOKEN
rollcall secret import session --env-file web.env --variable SECRET_KEY --use signs --lifetime 14d --list OLD_KEYS=json
rollcall secret import mail --env-file mail.env --variable MAIL_KEY --use signs --lifetime 5s --list MAIL_PREVIOUS_KEYS=comma
rollcall secret import data --env-file notes.env --variable DATA_KEY --use encrypts --list comma
rollcall secret import pepper --env-file notes.env --variable PEPPER --use fixed
rollcall rotation accept queue no_service --for all --reason 'The worker only sends it'
for login in shop blog; do
  rollcall agent issuer-setup $login --env-file $login.env --variable DATABASE_URL --yes
  rollcall secret import $login --env-file $login.env --variable DATABASE_URL --issuer control --used-by control --weak
done

rollcall service connect api --listen 127.0.0.1:8001 --yes
rollcall service connect web --hold 127.0.0.1:8002 --to '{port}' --yes
rollcall service connect notes --secret data pepper --hold 127.0.0.1:8003 --yes \
  --reencrypt 'python3 app.py reencrypt' --verify 'python3 app.py read'
rollcall service connect job --yes
rollcall service connect /srv/mail.env --restart-unit mail --yes
rollcall service connect /srv/worker.env --restart-unit worker --yes
rollcall service connect /srv/gateway.conf --reload-unit nginx --yes
rollcall service connect /srv/report.cron /srv/client.json /srv/shop.env /srv/backup.env /srv/blog.env --yes
