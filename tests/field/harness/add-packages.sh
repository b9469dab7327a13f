#!/bin/sh
# `add-packages.sh BASE TARGET PACKAGE...` copies a Debian root and installs the packages in it, unless the target exists.
set -eu
base=$1 target=$2
shift 2
if [ -d "$target" ]; then exit; fi
scratch=$(mktemp -d "$target-XXXXXX")
trap 'rm -rf "$scratch"' EXIT
root=$scratch/root
cp -a "$base" "$root"

printf '#!/bin/sh\nexit 101\n' > "$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
for unread in doc info locale man; do echo "path-exclude=/usr/share/$unread/*"; done > "$root/etc/dpkg/dpkg.cfg.d/unread"
rm -f "$root"/var/lib/apt/lists/*_*
chroot "$root" apt-get update -q
chroot "$root" apt-get install -qy --no-install-recommends --download-only "$@"
# Without a network of its own, PostgreSQL would avoid the ports that this machine uses. Postfix needs an interface.
unshare --net --pid --fork --mount-proc="$root/proc" sh -ec 'ip link set lo up; exec "$@"' sh \
  chroot "$root" apt-get install -qy --no-install-recommends "$@"

# All hosts have this root, so each enables its own services.
chroot "$root" sh -c 'rm -f /usr/sbin/policy-rc.d /etc/systemd/system/*.target.wants/* /var/lib/apt/lists/*_*; apt-get clean'
mv "$root" "$target"
