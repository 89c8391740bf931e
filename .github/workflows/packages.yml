name: packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The executables need the C library of this Debian, or a newer one.
    container: rust:bookworm
    steps:
      - uses: actions/checkout@v4
      - name: Trust the clone, which belongs to another user
        run: git config --global --add safe.directory "$PWD"
      - name: Check that the tag names the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Install the version of Rust that Cargo.toml names
        run: |
          version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
          rustup default "$version"
      - run: make packages
      - uses: actions/upload-artifact@v4
        with:
          name: quorate-${{ github.ref_name }}
          path: |
            target/packages/*.deb
            target/packages/*.tar.*
            target/packages/*.whl
          if-no-files-found: error
