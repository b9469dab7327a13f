#!/bin/sh
# `disk.sh SUITE ARCHITECTURE DIRECTORY` saves a Debian system with systemd, sshd and nginx as `disk`, unless the directory exists.
# `key` logs in as root, and the system has the addresses 192.0.2.1 and 2001:db8::1.
set -eu
suite=$1 architecture=$2 target=$3
shift 3
if [ -d "$target" ]; then exit; fi
scratch=$(mktemp -d "$target-XXXXXX")
trap 'rm -rf --one-file-system "$scratch"' EXIT
root=$scratch/root out=$scratch/out
mkdir "$out"

bootstrap() {
  unshare --mount mmdebstrap --mode=root --architectures="$architecture" "$@" \
    --include=systemd,systemd-sysv,udev,dbus,openssh-server,nginx,passwd,libatomic1,libstdc++6 \
    "$suite" "$root" "deb http://deb.debian.org/debian $suite main"
}

if [ "$architecture" = "$(dpkg --print-architecture)" ]; then
  for unread in doc info locale man; do set -- "$@" "--dpkgopt=path-exclude=/usr/share/$unread/*"; done
  bootstrap --variant=apt --dpkgopt=force-unsafe-io "$@" \
    --include=selinux-policy-default,policycoreutils,needrestart,python3,attr,iproute2,procps
else
  # The installation scripts of another architecture cannot run here, so these lines do the little that a boot needs.
  bootstrap --variant=extract --include='?essential'
  for file in passwd group; do cp "$root/usr/share/base-passwd/$file.master" "$root/etc/$file"; done
  # An older systemd-sysusers does not know the modifier for locked accounts.
  sed -i 's/^u!/u/' "$root"/usr/lib/sysusers.d/*
  systemd-sysusers --root="$root"
  ln -s mawk "$root/usr/bin/awk"
  touch "$root/var/lib/dpkg/status"
fi

ssh-keygen -q -t ed25519 -N '' -f "$out/key"
install -D -m 0600 "$out/key.pub" "$root/root/.ssh/authorized_keys"
install -m 0600 "$out/key" "$root/etc/ssh/host_key"
# PAM gives a login its SELinux domain. It is configured only in a complete installation.
printf '%s\n' 'HostKey /etc/ssh/host_key' "UsePAM $([ -f "$root/etc/pam.d/common-auth" ] && echo yes || echo no)" > "$root/etc/ssh/sshd_config"

echo web > "$root/etc/hostname"
echo '127.0.0.1 localhost web' > "$root/etc/hosts"
echo '/dev/vda / ext4 defaults 0 0' > "$root/etc/fstab"
: > "$root/etc/resolv.conf"
systemd-id128 new > "$root/etc/machine-id"
printf '%s\n' '[Match]' Type=ether '[Network]' Address=192.0.2.1/24 Address=2001:db8::1/64 IPv6AcceptRA=no \
  > "$root/etc/systemd/network/wired.network"
SYSTEMCTL_SKIP_SYSV=1 systemctl --quiet --root="$root" enable systemd-networkd ssh nginx
# These only take processor time.
systemctl --quiet --root="$root" mask timers.target getty.target e2scrub_reap.service ldconfig.service

# The labels take effect only if the kernel is started with `security=selinux`.
if [ -d "$root/etc/selinux/default" ]; then
  sed -i 's/^SELINUX=.*/SELINUX=enforcing/' "$root/etc/selinux/config"
  unshare --pid --fork --mount-proc="$root/proc" chroot "$root" setfiles -m -F /etc/selinux/default/contexts/files/file_contexts /
fi
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$out/disk" 3G
mv "$out" "$target"
