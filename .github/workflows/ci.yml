name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      full:
        description: Run `cargo xtask ci --exhaustive`.
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 180 || 90 }}
    # The suites unpack Debian's packages, and are tested only on Debian 12. This image adds Node.js,
    # git and a C compiler. The tests create namespaces, use IPv6, and need orphans to be reaped.
    container:
      image: node:20-bookworm
      options: >-
        --privileged --init --shm-size=1g --ulimit nofile=65536:65536
        --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - name: Install the prerequisites
        run: |
          apt-get update --quiet
          apt-get install --yes --no-install-recommends \
            default-jdk-headless iproute2 maven python3-dev python3-pip python3-venv
          curl --proto =https --fail --silent --show-error --output /tmp/rustup.sh https://sh.rustup.rs
          sh /tmp/rustup.sh -y --default-toolchain none --profile minimal
          echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
        with:
          cache-key: ${{ inputs.full && 'full' || 'usual' }}
      - run: cargo xtask ci --keep-going ${{ inputs.full && '--exhaustive' || '' }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ci-logs
          path: target/ci-logs

  native:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - uses: Swatinem/rust-cache@v2
      - run: cargo test --locked
