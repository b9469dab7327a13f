#!/bin/sh
# Behaves like the official image: a command of only flags goes to the server, which runs as the user redis.
set -eu
case $1 in -*) set -- redis-server "$@" ;; esac
if [ "$1" != redis-server ]; then exec "$@"; fi
chown -R redis .
exec setpriv --reuid redis --regid redis --clear-groups "$@" --protected-mode no
