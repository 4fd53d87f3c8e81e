name: Set up
description: >-
  Installs the pinned Rust, and micromamba, with which `cargo xtask` fetches its tools. Allows user
  namespaces, and restores the compiled dependencies of the job's last run.
inputs:
  cache-key:
    description: Separates runs of one job that build different profiles.
    default: ""
runs:
  using: composite
  steps:
    # Ubuntu restricts them, also in containers. A privileged container can lift that, and has no sudo.
    - name: Allow unprivileged user namespaces
      run: |
        setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
        if [ -w "$setting" ]; then
          echo 0 > "$setting"
        elif [ -e "$setting" ]; then
          echo 0 | sudo tee "$setting"
        fi
      shell: bash
    - run: rustup toolchain install
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - uses: Swatinem/rust-cache@v2
      with:
        key: ${{ inputs.cache-key }}
