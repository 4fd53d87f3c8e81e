name: Kubernetes

on:
  schedule:
    - cron: "17 3 * * *"
  pull_request:
    paths:
      - .github/workflows/kubernetes.yml
      - crates/image/**
      - deploy/docker/**
      - deploy/helm/**
      - dev/checks/examples/helm/**
      - dev/clients/java/ChartWriter.java
      - dev/harness/src/container/**
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: kubernetes-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  chart:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The node is made of Debian 12's packages, and needs namespaces and a control group.
    container:
      image: node:20-bookworm
      options: --privileged --init --shm-size=1g --ulimit nofile=65536:65536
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
          # The upgrades start from the charts of earlier commits.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - run: cargo xtask fetch
      - run: cargo build --release --locked --bin rookeeper
      - run: cargo run --locked --package checks --example helm
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: kubernetes-logs
          path: |
            target/kubernetes/*.log
            target/kubernetes/opt/node/log
