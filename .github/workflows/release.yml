# Makes a draft of a release from a tag: packages, signed checksums, SBOM and attestations. This file has not run on a forge yet.
# The environment `release` needs the secret RELEASE_KEY and the variable RELEASE_KEY_ID: see SECURITY.md.
name: release

on:
  push:
    tags: ["v*"]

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
      image: rust:1.95-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - name: Set up the container
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          apt-get update && apt-get install --yes gcc-mingw-w64-x86-64 gnupg python3-pip zip
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          printenv RELEASE_KEY | gpg --batch --import
      - run: cargo xtask release --key "$RELEASE_KEY_ID"
        env:
          RELEASE_KEY_ID: ${{ vars.RELEASE_KEY_ID }}
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/packages/${{ github.ref_name }}
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: SHA256SUMS
      - uses: actions/attest-sbom@v3
        with:
          subject-checksums: SHA256SUMS
          sbom-path: kubewright-${{ github.ref_name }}.cdx.json
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file release-notes.md kubewright* SHA256SUMS SHA256SUMS.asc
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
