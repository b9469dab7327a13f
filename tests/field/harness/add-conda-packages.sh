#!/bin/sh
# `add-conda-packages.sh BASE TARGET MICROMAMBA PACKAGE...` copies a root and installs the packages in its /usr/local, unless the target exists.
set -eu
base=$1 target=$2 micromamba=$3
shift 3
if [ -d "$target" ]; then exit; fi
scratch=$(mktemp -d "$target-XXXXXX")
trap 'rm -rf "$scratch"' EXIT
cp -a "$base" "$scratch/root"
"$micromamba" create -qy -p "$scratch/conda" --relocate-prefix /usr/local --override-channels -c conda-forge "$@"
# In Debian, /usr/local/man is a link, which cp would not replace.
rm -rf "$scratch/conda/man"
cp -a "$scratch/conda/." "$scratch/root/usr/local"
mv "$scratch/root" "$target"
