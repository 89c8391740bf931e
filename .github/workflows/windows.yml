name: windows

on:
  push:
    branches: [main]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container: rust:bookworm
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/prepare
      - run: make windows-zip
      - name: Build the tests of the calls into Windows
        run: |
          scripts/cross-cargo x86_64-pc-windows-gnu build --profile dist --package quorate-system --test system
          cd target/platforms/x86_64-pc-windows-gnu/dist
          cp build/quorate-system/*/out/system-*.exe system-tests.exe
      - uses: actions/upload-artifact@v4
        with:
          name: packages-windows
          path: target/packages/*.zip
          if-no-files-found: error
      - uses: actions/upload-artifact@v4
        with:
          name: tests-windows
          path: target/platforms/x86_64-pc-windows-gnu/dist/system-tests.exe
          if-no-files-found: error

  try:
    needs: build
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          sparse-checkout: tests/platforms
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - uses: actions/download-artifact@v4
        with:
          pattern: "*-windows"
          merge-multiple: true
      - name: Test the calls into Windows
        run: "& (Get-Item system-*.exe).FullName --test-threads=1"
      - name: Run jobs from the unpacked zip
        run: |
          $env:WINDOWS_ZIP = (Get-Item quorate-*.zip).FullName
          python -m unittest discover --verbose --start-directory tests/platforms/windows --pattern test_zip.py
