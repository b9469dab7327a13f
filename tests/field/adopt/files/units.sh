# Starts units that are written in less usual ways. They have the token of /etc/node.env.
. /etc/node.env
chmod 755 /usr/local/bin/note-arguments
cat > /etc/default/shared <<END
KEY="$NODE_TOKEN"
OPTIONS=--token $NODE_TOKEN --title 'two words' 5%
END
chmod 600 /etc/default/shared
cd /etc/systemd/system

cat > quoted@.service <<'END'
[Service]
User=www-data
Environment="GREETING=it's $5"
EnvironmentFile=-/etc/default/missing
EnvironmentFile=/etc/default/share*
ExecStart=-note-arguments %i "a  b" 'c"d' "" \; \x41\n \
# --left-out \
  100%% $$HOME $UNSET $OPTIONS "%H ${GREETING} ${USER} ${KEY}"
END

cat > literal.service <<END
[Service]
ExecStart=:/usr/local/bin/note-arguments literal --token=$NODE_TOKEN \$HOME
END

cat > job.service <<'END'
[Service]
Type=oneshot
User=nobody
EnvironmentFile=/etc/default/shared
ExecStart=/bin/true ; /usr/local/bin/note-arguments job $KEY
END

systemctl start quoted@one quoted@two quoted@three literal job
