name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: rust:bookworm
      # The tests make network namespaces.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v4
      - name: Trust the clone, which belongs to another user
        run: git config --global --add safe.directory "$PWD"
      - name: Install micromamba, which brings cargo-deny and actionlint
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install the version of Rust that Cargo.toml names
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
          rustup default "$version"
      - run: .ci/run
