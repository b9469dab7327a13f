#!/bin/sh
# `kernel.sh SUITE ARCHITECTURE DIRECTORY` saves Debian's kernel for virtual machines as `vmlinuz`, unless the directory exists.
# `initrd` loads the drivers and mounts the disk. No program of the guest runs here, so any architecture works.
set -eu
suite=$1 architecture=$2 target=$3
if [ -d "$target" ]; then exit; fi
scratch=$(mktemp -d "$target-XXXXXX")
trap 'rm -rf "$scratch"' EXIT
root=$scratch/root initrd=$scratch/initrd
mkdir -p "$scratch/out" "$initrd/modules" "$initrd/dev" "$initrd/disk"

unshare --mount mmdebstrap --mode=root --variant=extract --architectures="$architecture" \
  --include="linux-image-cloud-$architecture,busybox-static" "$suite" "$root" "deb http://deb.debian.org/debian $suite main"
cp "$root"/boot/vmlinuz-* "$scratch/out/vmlinuz"
cp "$(find "$root" -path '*/bin/busybox')" "$initrd"

modules=$(find "$root" -type d -path '*/lib/modules/*' -name kernel -prune)
base=${modules%/lib/modules/*} version=$(basename "${modules%/kernel}")
depmod --basedir "$base" "$version"
modprobe --dirname "$base" --set-version "$version" --show-depends --all virtio_pci virtio_blk virtio_net virtio_rng crc32c ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { printf "%02d %s\n", NR, $2 }' |
  while read -r position module; do xz --decompress --force --stdout "$module" > "$initrd/modules/$position.ko"; done

cat > "$initrd/init" <<'INIT'
#!/busybox sh
for module in /modules/*; do /busybox insmod "$module"; done
/busybox mount -t devtmpfs devtmpfs /dev
/busybox mount -t ext4 /dev/vda /disk
exec /busybox switch_root /disk /lib/systemd/systemd
INIT
chmod +x "$initrd/init"
(cd "$initrd" && find . | cpio --create --format=newc --quiet) > "$scratch/out/initrd"
mv "$scratch/out" "$target"
