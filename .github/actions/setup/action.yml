name: Set up
description: Installs the pinned Rust, and micromamba, with which `cargo xtask` fetches its tools.
runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
