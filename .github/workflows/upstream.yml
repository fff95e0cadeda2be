# Fails if the real download servers no longer yield a cluster.
# This file has not run on a forge yet.
name: upstream

on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - name: Set up the container
        run: |
          apt-get update
          apt-get install --yes python3-pip
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: cargo xtask packages
      # With a wildcard in its path, the artifact would keep the directory of the version.
      - run: cp target/packages/v*/kubewright_*_amd64.deb kubewright.deb
      - uses: actions/upload-artifact@v6
        with:
          name: package
          path: kubewright.deb
          if-no-files-found: error
          retention-days: 7

  install:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        network: [flannel, cilium, calico]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: package
      - run: scripts/try-package kubewright.deb ${{ matrix.network }}
