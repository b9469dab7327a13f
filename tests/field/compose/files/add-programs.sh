#!/bin/sh
# `add-programs.sh ROOT PROGRAM...` copies programs of this Debian into the root of an image, with a shell, their libraries and its users.
set -eu
root=$1
shift
set -- /usr/bin/sh /usr/bin/cat /usr/bin/printenv /usr/bin/sleep "$@"
mkdir -p "$root/usr/bin" "$root/usr/lib" "$root/usr/lib64" "$root/etc" "$root/run" "$root/var"
mkdir -m 1777 "$root/tmp"
for folder in bin lib lib64; do ln -s "usr/$folder" "$root/$folder"; done
ln -s /run "$root/var/run"
libraries=$(ldd "$@" | grep -o '/[^ ]* (' | cut -d ' ' -f 1 | sed 's|^/lib|/usr/lib|' | sort -u)
for file in "$@" $libraries /etc/passwd /etc/group; do cp -L --parents "$file" "$root"; done
cp -r --parents /usr/lib/locale/C.utf8 "$root"
