# recipes.md: Redis ACLs
secrets=fleet-token units=redis-server

on_hub() { import fleet-token; }

on_host() {
  printf 'unixsocket /run/redis/redis-server.sock\naclfile /var/lib/redis/users.acl\n' >> /etc/redis/redis.conf
  printf 'user default on >admin ~* +@all\nuser app on >%s ~* +@read\n' "$(first fleet-token)" > /var/lib/redis/users.acl
  systemctl start redis-server
  mkdir /etc/rollcall/redis
  cd /etc/rollcall/redis
  echo admin > admin-password
  cat > hashes.tmpl << 'END'
{{accept | sha256 | prefix "#" | join " "}}
END
  cat > rollcall << 'END'
#!/bin/sh
redis() { redis-cli -s /run/redis/redis-server.sock "$@"; }
if [ "$1" = probe ]; then
  case $(tr -d '\n' | redis -x AUTH app) in
    OK) exit 0 ;;
    WRONGPASS*) exit 1 ;;
    *) exit 2 ;;
  esac
fi
export REDISCLI_AUTH="$(cat /etc/rollcall/redis/admin-password)"
hashes=$(cat "$ROLLCALL_TOKEN_FILE_PATH/hashes")
[ "$(echo "ACL SETUSER app resetpass $hashes" | redis)" = OK ] && redis -e ACL SAVE
END
  chmod 700 rollcall
  rollcall service add redis --secret fleet-token --template /etc/rollcall/redis/hashes.tmpl \
      --probe-command '/etc/rollcall/redis/rollcall probe' --reload-command '/etc/rollcall/redis/rollcall reload'
  rollcall rotation accept fleet-token usage_unreported --for service:redis --reason 'Redis reports no callers'
}

ask() { echo "AUTH app $1" | redis-cli -s /run/redis/redis-server.sock; }
call() { ask "$(current fleet-token)" | grep -x OK; }

verify() {
  call
  ask "$(first fleet-token)" | grep WRONGPASS
}
