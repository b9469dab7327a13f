#!/bin/sh
# Builds the image `postgres` from Debian's package, because the hosts reach no registry.
set -eu
here=$(dirname "$0") root=$(mktemp -d) programs=$(echo /usr/lib/postgresql/*/bin)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
sh "$here/add-programs.sh" "$root" /usr/bin/chown /usr/bin/locale /usr/bin/setpriv "$programs"/*
cp -r --parents /usr/share/postgresql /usr/share/zoneinfo "$programs"/../lib/dict_snowball.so "$programs"/../lib/plpgsql.so "$root"
install -m 755 "$here/postgres-entrypoint.sh" "$root/usr/bin/entrypoint"
install -d -o postgres -g postgres "$root/run/postgresql" "$root/var/lib/postgresql/data"
tar -C "$root" -c . | docker import -c "ENV PATH=$programs:/usr/bin LANG=C.UTF-8 PGDATA=/var/lib/postgresql/data" \
  -c 'ENTRYPOINT ["entrypoint"]' -c 'CMD ["postgres"]' -c 'VOLUME /var/lib/postgresql/data' -c 'EXPOSE 5432' - postgres
