# Publishes a release from a tag: packages, signed checksums, SBOM and attestations. This file has not run on a forge yet.
# The environment `release` needs the secret RELEASE_KEY and the variable RELEASE_KEY_ID: see SECURITY.md.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions: {}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    environment: release
    permissions:
      contents: read
    # The machine trees of `dev up` are built with debootstrap.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false
      - name: Set up the container
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
          RELEASE_KEY_ID: ${{ vars.RELEASE_KEY_ID }}
        run: |
          apt-get update
          apt-get install --yes gcc-mingw-w64-x86-64 gnupg python3-pip zip
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          printenv RELEASE_KEY | gpg --batch --import
          # A key that cannot sign fails here, not after the build.
          gpg --batch --local-user "$RELEASE_KEY_ID" --detach-sign </dev/null >/dev/null
      - run: cargo xtask release --key "$RELEASE_KEY_ID"
        env:
          RELEASE_KEY_ID: ${{ vars.RELEASE_KEY_ID }}
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: target/packages/${{ github.ref_name }}
          if-no-files-found: error

  install:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Verify the files as SECURITY.md describes
        run: |
          gpg --batch --import release-key.asc
          gpg --batch --verify SHA256SUMS.asc SHA256SUMS
          sha256sum --check SHA256SUMS
      - run: scripts/try-package kubewright_*_amd64.deb flannel

  publish:
    needs: install
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      # Without an SBOM, the action attests the provenance of the build.
      - uses: actions/attest@v4
        with:
          subject-checksums: SHA256SUMS
      # The SBOM describes only the binary for Linux.
      - uses: actions/attest@v4
        with:
          subject-path: |
            kubewright_*.deb
            kubewright-[0-9]*.rpm
            kubewright-v*-linux-*.tar.gz
          sbom-path: kubewright-${{ github.ref_name }}.cdx.json
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file release-notes.md kubewright* SHA256SUMS SHA256SUMS.asc
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
