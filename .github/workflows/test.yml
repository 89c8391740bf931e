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
      - uses: ./.github/actions/prepare
      - name: Install micromamba, which brings cargo-deny and actionlint
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run
