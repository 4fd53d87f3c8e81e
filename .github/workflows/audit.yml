# Advisories appear without a commit, so they are checked on a schedule and apart from CI.
name: Audit

on:
  schedule:
    - cron: "17 4 * * *"
  pull_request:
    paths: [Cargo.lock, deny.toml]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Fetch cargo-deny, and check licenses and sources
        run: cargo xtask ci --only dependencies
      - run: .cache/conda/cargo-deny/bin/cargo-deny --locked check advisories
