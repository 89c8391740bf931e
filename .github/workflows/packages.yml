name: packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      # A newer Debian would make the executables need a newer C library.
      image: rust:bookworm
      # The tests make namespaces and start containers.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/prepare
      - name: Check that the tag names the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Install micromamba, which brings Kubernetes
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: make test-packages
      - name: Pack the sources that the LGPL asks for
        run: |
          name=quorate-${GITHUB_REF_NAME#v}-sources
          git archive --prefix "$name/" HEAD | tar --extract --directory "$RUNNER_TEMP"
          (cd "$RUNNER_TEMP/$name" && cargo vendor --locked >>.cargo/config.toml)
          tar --create --gzip --file "target/packages/$name.tar.gz" --directory "$RUNNER_TEMP" "$name"
      - uses: actions/upload-artifact@v4
        with:
          name: packages-linux
          path: |
            target/packages/*.deb
            target/packages/*.tar.*
            target/packages/*.whl
          if-no-files-found: error
      - uses: actions/upload-artifact@v4
        with:
          name: skipped-tests
          path: target/test-packages/skipped

  windows:
    uses: ./.github/workflows/windows.yml

  release:
    needs: [linux, windows]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: packages-*
          merge-multiple: true
      - uses: actions/download-artifact@v4
        with:
          name: skipped-tests
      - name: Attach the packages to a draft, whose notes name the skipped tests
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum quorate* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Quorate ${GITHUB_REF_NAME#v}" \
              --notes-file skipped quorate* SHA256SUMS
