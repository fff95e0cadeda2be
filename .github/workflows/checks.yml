# What every change must pass. This file has not run on a forge yet.
name: checks

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: checks-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    # Test machines need root on Debian 12, and their overlays cannot lie in the container's own.
    # They also need the host's root cgroup, to get its controllers, and the kernel's configuration, for the preflight checks.
    container:
      image: rust:1.100-bookworm
      options: --privileged --cgroupns=host --volume /boot:/boot:ro --volume /mnt/kubewright:/var/kubewright
    env:
      KUBEWRIGHT_CACHE: /var/kubewright/cache
      KUBEWRIGHT_STATE: /var/kubewright/state
      CARGO_PROFILE_DEV_DEBUG: 0
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      # The checkout belongs to another user, and its action trusts it only for its own step. The build asks git for the commit.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: cargo xtask test
