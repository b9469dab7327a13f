#!/bin/sh
# `debian-root.sh SUITE DIRECTORY` installs a small Debian with systemd, nginx, gunicorn and curl, unless the directory exists.
set -eu
suite=$1 target=$2
if [ -d "$target" ]; then exit; fi
root=$(mktemp -d "$target-XXXXXX")/root

# Without the hook, Debian 12 installs all of Perl to merge /usr.
if [ "$suite" = bookworm ]; then set -- --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr; else set --; fi
for unread in doc info locale man; do set -- "$@" "--dpkgopt=path-exclude=/usr/share/$unread/*"; done
unshare --mount mmdebstrap --mode=root --variant=apt --include=systemd,systemd-sysv,dbus,nginx,gunicorn,curl,passwd,mawk \
  --skip=cleanup/apt --dpkgopt=force-unsafe-io "$@" "$suite" "$root" http://deb.debian.org/debian

chroot "$root" sh -e <<'INSIDE'
rm -rf /etc/hostname /var/cache/apt/archives/*.deb /usr/share/doc/* /usr/share/locale/* /usr/share/man/*
# The package under test is installed with all its files.
sed -i /path-exclude/d /etc/dpkg/dpkg.cfg.d/99mmdebstrap
# libatomic1 is only downloaded, so the package's dependencies must install it.
apt-get install -y --download-only libatomic1
# A machine can get no other package, and apt would read the whole index at each call.
apt-cache show libatomic1 > /tmp/index
mv /tmp/index /var/lib/apt/lists/*_Packages
rm -f /var/cache/apt/*.bin
INSIDE
mv "$root" "$target"
