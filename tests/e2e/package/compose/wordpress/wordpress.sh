#!/bin/sh
# Behaves like the official image: the first start fills the volume, with a configuration that reads the variables.
set -eu
if [ ! -e index.php ]; then
  # Debian links some files to packages that it only recommends.
  cp -rL /usr/share/wordpress/. . 2> /dev/null || true
  cp /wp-config.php .
  mkdir -p wp-content/mu-plugins
  cp /count-visits.php wp-content/mu-plugins
fi
exec "$@"
