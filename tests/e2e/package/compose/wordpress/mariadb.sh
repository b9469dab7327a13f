#!/bin/sh
# Behaves like the official image: the variables and the scripts count only while the data folder is empty.
set -eu
case $1 in -*) set -- mariadbd "$@" ;; esac
if [ "$1" != mariadbd ]; then exec "$@"; fi
chown mysql /var/lib/mysql /run/mysqld
if [ ! -d /var/lib/mysql/mysql ]; then
  mariadb-install-db --user=mysql --datadir=/var/lib/mysql --skip-test-db --skip-name-resolve \
    --auth-root-authentication-method=normal
  mariadbd --user=mysql --skip-networking &
  for _ in $(seq 120); do mariadb -e 'DO 0' && break || sleep 1; done
  mariadb <<SQL
DELETE FROM mysql.global_priv WHERE user = 'root' AND host <> 'localhost';
FLUSH PRIVILEGES;
CREATE DATABASE $MARIADB_DATABASE;
CREATE USER '$MARIADB_USER' IDENTIFIED BY '$MARIADB_PASSWORD';
GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER';
CREATE USER root IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
GRANT ALL ON *.* TO root WITH GRANT OPTION;
SET PASSWORD = PASSWORD('$MARIADB_ROOT_PASSWORD');
SQL
  for script in /docker-entrypoint-initdb.d/*.sh; do
    if [ -f "$script" ]; then sh "$script"; fi
  done
  kill $!
  wait
fi
exec "$@" --user=mysql --skip-name-resolve
