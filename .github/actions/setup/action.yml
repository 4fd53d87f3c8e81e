name: Set up
description: >-
  Installs the pinned Rust, and micromamba, with which `cargo xtask` fetches its tools. Restores the
  compiled dependencies of the job's last run.
inputs:
  cache-key:
    description: Separates runs of one job that build different profiles.
    default: ""
runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.cache-key }}
