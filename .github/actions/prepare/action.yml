name: prepare
description: Makes a clone in a container ready to build

runs:
  using: composite
  steps:
    - name: Trust the clone, which belongs to another user
      shell: bash
      run: git config --global --add safe.directory "$PWD"
    - name: Install the version of Rust that Cargo.toml names
      shell: bash
      run: |
        version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
        rustup default "$version"
