# Runs `.ci/run` for each change. docs/contributing/testing.md describes what that script covers.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The tests expect the programs of Debian 12. They boot hosts with systemd, which needs namespaces, cgroups and BPF.
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install what the checkout and the setup actions need
        run: apt-get update -q && apt-get install -q -y --no-install-recommends bzip2 ca-certificates git libatomic1 procps
      - uses: actions/checkout@v4
        with:
          # The compatibility tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the linters and tests
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run
