#!/bin/sh
# Builds the images `mariadb`, `redis` and `wordpress`, because the host reaches no registry.
# They are small, because their containers mount the host's /usr with Debian's packages.
set -eu
here=$(dirname "$0")

# `build NAME COMMAND VOLUME` takes the entry point from NAME.sh.
build() {
  root=$(mktemp -d)
  chmod 755 "$root"
  mkdir -p "$root/usr" "$root/etc" "$root/run/mysqld" "$root$3"
  mkdir -m 1777 "$root/tmp"
  for folder in bin sbin lib lib64; do ln -s "usr/$folder" "$root/$folder"; done
  cp -a /etc/passwd /etc/group /etc/php /etc/alternatives "$root/etc"
  install -m 755 "$here/$1.sh" "$root/docker-entrypoint.sh"
  if [ "$1" = wordpress ]; then cp "$here"/*.php "$root"; fi
  tar -C "$root" -c . | docker import -c 'ENV PATH=/usr/sbin:/usr/bin' -c 'ENTRYPOINT ["/docker-entrypoint.sh"]' \
    -c "CMD $2" -c "VOLUME $3" -c "WORKDIR $3" - "$1"
  rm -r "$root"
}

build mariadb '["mariadbd"]' /var/lib/mysql
build redis '["redis-server"]' /data
build wordpress '["php", "-S", "0.0.0.0:80"]' /var/www/html
