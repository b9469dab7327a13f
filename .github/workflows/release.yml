# Builds the files of a release from the official Node binaries, as step 3 of docs/contributing/release.md does. It publishes nothing.
name: Release packages

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # The images take their libraries from the Debian packages of the machine that builds them.
    container: debian:12
    defaults:
      run:
        shell: bash
    steps:
      - name: Install the tools, and the libraries of both architectures
        run: |
          apt-get update -q
          apt-get upgrade -q -y
          apt-get install -q -y --no-install-recommends ca-certificates curl git xz-utils \
            libatomic1 libatomic1-arm64-cross libstdc++6-arm64-cross
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Download and verify the pinned Node
        run: |
          version=$(grep -oP 'node-v\K[0-9.]+' scripts/package/node.sha256 | tail -n 1)
          mkdir -p dist/node
          cd dist/node
          for arch in x64 arm64; do curl -fsSO "https://nodejs.org/dist/v$version/node-v$version-linux-$arch.tar.xz"; done
          sha256sum --check --ignore-missing ../../scripts/package/node.sha256
          tar -xf "node-v$version-linux-x64.tar.xz"
          echo "NODE_NAME=node-v$version" >> "$GITHUB_ENV"
          echo "$PWD/node-v$version-linux-x64/bin" >> "$GITHUB_PATH"
      - name: Build
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          npm ci --ignore-scripts
          node scripts/package/main.ts --node "dist/node/$NODE_NAME-linux-x64.tar.xz" --node "dist/node/$NODE_NAME-linux-arm64.tar.xz"
      - uses: actions/upload-artifact@v4
        with:
          name: rollcall-packages
          path: dist/package
          if-no-files-found: error
