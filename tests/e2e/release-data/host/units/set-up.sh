# Starts programs, and connects them without wrappers to a hub on the same host.
cd /srv
hex() { head -c 24 /dev/urandom | od -An -tx1 | tr -d " \n"; }

# `unit NAME ARGUMENTS [SETTING...]`
unit() (
  name=$1 arguments=$2
  shift 2
  printf '%s\n' '[Service]' User=www-data WorkingDirectory=/srv "ExecStart=/usr/bin/python3 -W ignore $arguments" "$@" \
    '[Install]' WantedBy=multi-user.target > "/etc/systemd/system/$name.service"
  systemctl enable --now "$name"
)

token=$(hex) queue=$(hex)
printf '# Grüße\nNODE_TOKEN="%s"\nREGION=west\n' "$token" > api.env
echo "NODE_TOKEN=$token" > shop.conf
python3 -W ignore -c "import crypt
print('NODE_HASH=' + crypt.crypt('$token', crypt.mksalt(crypt.METHOD_BLOWFISH, rounds=16)))" > metrics.conf
echo "0 3 * * * root curl -fsS -H 'X-Node-Token: $token' 127.0.0.1:8001/setting/REGION" > report.cron
echo "SECRET_KEY=$(hex)" > web.env
echo "DATA_KEY=$(head -c 32 /dev/urandom | base64)" > notes.env
# Without --place and --skip, the first copy would stay and the second would change.
printf 'ROUTING_KEY=%s\nARCHIVE_TOKEN=%s\n' "$queue" "$queue" > worker.conf
install -d -o www-data notes
chgrp www-data ./*.env ./*.conf
chmod 640 ./*.env ./*.conf

unit api 'server.py 8001' EnvironmentFile=/srv/api.env
unit shop 'server.py 8002 shop.conf' 'ExecReload=/bin/sh -c "kill -HUP $MAINPID"'
unit metrics 'server.py 8003 metrics.conf'
unit web 'server.py 8004' EnvironmentFile=/srv/web.env
unit notes 'server.py 8005' EnvironmentFile=/srv/notes.env
unit worker 'server.py 8006 worker.conf' "ExecStartPre=/bin/sh -c 'while [ -e /run/slow-start ]; do sleep 1; done'"
printf '%s\n' '[Service]' Type=oneshot User=www-data EnvironmentFile=/srv/api.env \
  'ExecStart=/usr/bin/curl -fsS -H X-Node-Token:${NODE_TOKEN} 127.0.0.1:8001' > /etc/systemd/system/job.service

mkdir store
echo "NODE_TOKEN=$(hex)" > store/.env
cp store/.env store/sender.conf
cat > store/compose.yaml << 'END'
services:
  web:
    image: empty
    command: /usr/bin/python3 -B -W ignore /server.py 8000
    env_file: .env
    ports: ["127.0.0.1:8007:8000"]
    volumes: ["/usr:/usr:ro", "../server.py:/server.py:ro"]
  sender:
    image: empty
    command: /usr/bin/python3 -B -W ignore /server.py 8000 /sender.conf
    ports: ["127.0.0.1:8008:8000"]
    volumes: ["/usr:/usr:ro", "../server.py:/server.py:ro", "./sender.conf:/sender.conf:ro"]
END
sed -i s/NODE_TOKEN/STORE_TOKEN/ store/sender.conf
sh /root/start-containers.sh

printf 'heartbeat: 1s\nquiet_window: 4s\n' >> /etc/rollcall/hub.yaml
# A search of the whole disk would take most of the test's time.
echo 'scan_paths: [/etc, /srv]' >> /etc/rollcall/agent.yaml
rollcall hub init --listen 127.0.0.1:7443 --start
rm /var/lib/rollcall.offline-root-key*
rollcall host join-token --hosts control --token-out /run/join-token
rollcall agent join < /run/join-token

rollcall secret import token --env-file api.env --variable NODE_TOKEN
rollcall secret import queue --env-file worker.conf --variable ARCHIVE_TOKEN --format keep
rollcall secret import store --env-file store/.env --variable NODE_TOKEN --format keep
rollcall secret import session --env-file web.env --variable SECRET_KEY --use signs --lifetime 14d --list OLD_KEYS=json
rollcall secret import data --env-file notes.env --variable DATA_KEY --use encrypts --list comma
rollcall rotation accept queue no_service --for all --reason 'The worker only sends it'
for secret in token store; do rollcall service add "caller-$secret" --secret $secret --send-only; done

connect() { rollcall service connect "$@" --start-timeout 2s --yes; }
connect api --listen :8001
connect shop /srv/shop.conf --listen :8002 --share-port --ready-path /private
connect metrics /srv/metrics.conf --listen :8003
connect web --hold :8004
connect notes --hold :8005 --on-demand --reencrypt 'python3 server.py reencrypt' --verify 'python3 server.py read'
connect worker /srv/worker.conf --place ROUTING_KEY --skip ARCHIVE_TOKEN
connect compose:store/web --listen :8007
connect compose:store/sender
rollcall service connect job --yes
rollcall service connect /srv/report.cron --yes
