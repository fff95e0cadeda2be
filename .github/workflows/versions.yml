# Fails if Kubernetes or a pinned program has a newer release that HELD_BACK in xtask/src/commands/upstream/newer.rs does not list.
# This file has not run on a forge yet.
name: versions

on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - run: cargo xtask upstream --check
