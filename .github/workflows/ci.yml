name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      # Ubuntu has no Chromium package.
      ROOKEEPER_CHROMIUM: /usr/bin/google-chrome
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Allow the user namespaces that the network tests use
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Update the package lists
        run: sudo apt-get update --quiet
      - run: cargo xtask ci --keep-going
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ci-logs
          path: target/ci-logs

  client:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      # Without it, AWS-LC needs NASM on Windows.
      AWS_LC_SYS_PREBUILT_NASM: "1"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo check --locked --all-features -p rookeeper-client -p rookeeper-recipes
