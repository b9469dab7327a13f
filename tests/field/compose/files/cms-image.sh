#!/bin/sh
# Builds the image `cms`: a new Wagtail project, with the Python of conda-forge.
set -eu
here=$(dirname "$(realpath "$0")") root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
sh "$here/add-programs.sh" "$root" /usr/bin/curl /usr/lib/*/libdl.so.2 /usr/lib/*/libm.so.6 /usr/lib/*/libpthread.so.0 \
  /usr/lib/*/librt.so.1 /usr/lib/*/libutil.so.1
mkdir "$root/app"
cd "$root/app"
export PATH=/usr/local/bin:$PATH DJANGO_SETTINGS_MODULE=cms.settings.production
env -u DJANGO_SETTINGS_MODULE wagtail start cms .
cp "$here/cms/api.py" "$here/cms/jobs.py" cms
cp "$here/cms/local.py" "$here/cms/announce.py" cms/settings
DATABASE_URL=sqlite:// SECRET_KEY=none SECRET_KEY_FALLBACKS=[] API_TOKEN= python manage.py collectstatic --noinput
tar -c --exclude docker-compose -C "$root" . -C / usr/local/bin usr/local/lib usr/local/share/zoneinfo |
  docker import -c "ENV PATH=/usr/local/bin:/usr/bin DJANGO_SETTINGS_MODULE=$DJANGO_SETTINGS_MODULE" -c 'WORKDIR /app' -c 'USER www-data' - cms
