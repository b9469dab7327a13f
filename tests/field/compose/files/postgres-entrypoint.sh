#!/bin/sh
# Behaves like the official image: the variables count only while the data folder is empty.
set -eu
if [ "$1" != postgres ]; then exec "$@"; fi
if [ -w /etc/passwd ]; then
  chown postgres:postgres "$PGDATA"
  exec setpriv --reuid postgres --regid postgres --init-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  user=${POSTGRES_USER:-postgres}
  database=${POSTGRES_DB:-$user}
  : "${POSTGRES_PASSWORD:?must be set at the first start}"
  # This trusts the socket and the container's own loopback.
  initdb --no-sync --auth trust --username "$user" --pwfile /dev/fd/3 3<<PASSWORD
$POSTGRES_PASSWORD
PASSWORD
  echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
  if [ "$database" != postgres ]; then echo "CREATE DATABASE \"$database\"" | postgres --single postgres; fi
fi
exec "$@"
