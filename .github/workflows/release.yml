# A tag vVERSION publishes the image and the chart, and drafts a release with the files of
# `cargo xtask dist` and the archives for macOS and Windows, which it attests. A manual run builds
# the same and publishes nothing.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  audit:
    uses: ./.github/workflows/audit.yml

  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    outputs:
      version: ${{ steps.version.outputs.version }}
    env:
      ROOKEEPER_MAINTAINER: ${{ vars.ROOKEEPER_MAINTAINER }}
    steps:
      - name: Check that the packages have a maintainer
        if: github.event_name == 'push' && env.ROOKEEPER_MAINTAINER == ''
        run: |
          echo "set the repository variable ROOKEEPER_MAINTAINER to 'Name <user@domain>'" >&2
          exit 1
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Check that the tag names the version in Cargo.toml
        id: version
        run: |
          version=$(cargo pkgid --package rookeeper | sed 's/.*[#@]//')
          if [ "$GITHUB_EVENT_NAME" = push ] && [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but the version is $version" >&2
            exit 1
          fi
          echo "version=$version" >> "$GITHUB_OUTPUT"
      - name: Install the tools for aarch64 and for the packages
        run: |
          sudo apt-get update --quiet
          sudo apt-get install --yes --no-install-recommends qemu-user rpm xz-utils
          rustup target add aarch64-unknown-linux-gnu
          cargo install --locked cargo-deb --version '~3.8'
      - run: cargo xtask dist --target x86_64,aarch64 --format archive,deb,rpm,chart
      - name: Check the memory of an idle server
        run: xtask/idle-memory.sh target/x86_64-unknown-linux-gnu/release/rookeeper
      - name: Collect the files that SHA256SUMS lists
        working-directory: target/dist
        run: |
          mkdir ../files
          cut -d ' ' -f 3 SHA256SUMS | xargs cp -t ../files SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: target/files
          if-no-files-found: error
      - name: Write the license notices for macOS and Windows
        run: |
          mkdir -p target/licenses
          for triple in aarch64-apple-darwin x86_64-pc-windows-msvc; do
            cargo xtask dist --licenses "$triple" > "target/licenses/$triple.txt"
          done
      - uses: actions/upload-artifact@v4
        with:
          name: licenses
          path: target/licenses
          if-no-files-found: error

  native:
    needs: dist
    strategy:
      fail-fast: false
      matrix:
        include:
          - os: macos-latest
            triple: aarch64-apple-darwin
            suffix: macos-aarch64.tar.gz
          - os: windows-latest
            triple: x86_64-pc-windows-msvc
            suffix: windows-x86_64.zip
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    defaults:
      run:
        shell: bash
    env:
      TRIPLE: ${{ matrix.triple }}
      FOLDER: rookeeper-${{ needs.dist.outputs.version }}
      ARCHIVE: rookeeper-${{ needs.dist.outputs.version }}-${{ matrix.suffix }}
      CARGO_PROFILE_RELEASE_STRIP: symbols
      # The binary must start without the Visual C++ Redistributable.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -Ctarget-feature=+crt-static
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo install --locked cargo-auditable --version 0.7.8
      - run: >-
          ROOKEEPER_BUILD_COMMIT="${GITHUB_SHA:0:12}"
          cargo auditable build --locked --release --target "$TRIPLE" -p rookeeper
      - uses: actions/download-artifact@v5
        with:
          name: licenses
          path: target/licenses
      - name: Pack the archive
        run: |
          stage="target/$FOLDER"
          mkdir -p "$stage/bin"
          cp -RL conf deploy docs README.md README.zh-CN.md CHANGELOG.md SECURITY.md LICENSE "$stage"
          cp "target/licenses/$TRIPLE.txt" "$stage/THIRD-PARTY-LICENSES.txt"
          if [ "$RUNNER_OS" = Windows ]; then
            cp bin/*.cmd "target/$TRIPLE/release/rookeeper.exe" "$stage/bin"
            python -m zipfile --create "target/$ARCHIVE" "$stage"
          else
            cp bin/*.sh "target/$TRIPLE/release/rookeeper" "$stage/bin"
            cd "$stage"
            mkdir -p share/{bash-completion/completions,fish/vendor_completions.d,zsh/site-functions,man/man1}
            bin/rookeeper completions bash > share/bash-completion/completions/rookeeper
            bin/rookeeper completions fish > share/fish/vendor_completions.d/rookeeper.fish
            bin/rookeeper completions zsh > share/zsh/site-functions/_rookeeper
            bin/rookeeper man share/man/man1
            COPYFILE_DISABLE=1 tar --no-xattrs -czf "../$ARCHIVE" -C .. "$FOLDER"
          fi
      - name: Start a server from the archive on macOS
        if: runner.os == 'macOS'
        timeout-minutes: 5
        run: |
          tar -xzf "target/$ARCHIVE" -C "$RUNNER_TEMP"
          cd "$RUNNER_TEMP/$FOLDER"
          # Only the system's own Bash and tools.
          PATH=/usr/bin:/bin
          printf '%s\n' dataDir=data clientPortAddress=127.0.0.1 clientPort=2181 > conf/zoo.cfg
          bin/zkServer.sh start
          bin/zkCli.sh -server 127.0.0.1:2181 create /started
          bin/zkServer.sh status
          bin/zkServer.sh stop
          if bin/zkServer.sh status; then exit 1; fi
      - name: Start a server from the archive on Windows
        if: runner.os == 'Windows'
        timeout-minutes: 5
        shell: pwsh
        run: |
          $PSNativeCommandUseErrorActionPreference = $true
          Expand-Archive "target/$env:ARCHIVE" "$env:RUNNER_TEMP/unpacked (x64)"
          Set-Location "$env:RUNNER_TEMP/unpacked (x64)/$env:FOLDER"
          Set-Content conf/zoo.cfg 'dataDir=data', 'clientPortAddress=127.0.0.1', 'clientPort=2181'
          $server = Start-Process cmd '/c bin\zkServer.cmd start --ready-file=ready' -NoNewWindow -PassThru
          while (-not (Test-Path ready)) {
            if ($server.HasExited) { throw 'the server failed to start' }
            Start-Sleep 1
          }
          .\bin\zkCli.cmd -server 127.0.0.1:2181 create /started
          $server.Kill($true)
      - uses: actions/upload-artifact@v4
        with:
          name: native-${{ matrix.triple }}
          path: target/${{ env.ARCHIVE }}
          if-no-files-found: error

  deploy:
    needs: dist
    runs-on: ubuntu-24.04
    timeout-minutes: 180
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
            default-jdk-headless iproute2 lintian maven mmdebstrap python3-dev python3-pip python3-venv \
            rpm rpmlint samba samba-ad-provision samba-dsdb-modules samba-vfs-modules winbind
          curl --proto =https --fail --silent --show-error --output /tmp/rustup.sh https://sh.rustup.rs
          sh /tmp/rustup.sh -y --default-toolchain none --profile minimal
          echo "$HOME/.cargo/bin" >> "$GITHUB_PATH"
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The upgrades start from earlier commits.
          fetch-depth: 0
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: target/dist
      - name: Install the tool that builds the Debian package of the earlier release
        run: cargo install --locked cargo-deb --version '~3.8'
      - run: cargo xtask release-check deploy

  publish:
    needs: [ci, audit, dist, native, deploy]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      VERSION: ${{ needs.dist.outputs.version }}
      GH_TOKEN: ${{ github.token }}
      PUBLISH: ${{ github.event_name == 'push' }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: dist
          path: target/dist
      - uses: actions/download-artifact@v5
        with:
          pattern: native-*
          merge-multiple: true
          path: target/dist
      - run: sha256sum "rookeeper-$VERSION"-{macos-aarch64.tar.gz,windows-x86_64.zip} >> SHA256SUMS
        working-directory: target/dist
      - run: sha256sum --check SHA256SUMS
        working-directory: target/dist
      - name: Check that the chart runs the image of this release
        if: env.PUBLISH == 'true'
        shell: bash
        run: |
          expected="ghcr.io/${GITHUB_REPOSITORY,,}:$VERSION"
          found=$(helm template "target/dist/rookeeper-$VERSION.tgz" | sed -n 's/^ *image: //p' | tr -d '"' | sort -u)
          if [ "$found" != "$expected" ]; then
            echo "the chart runs $found, but the image is $expected; set image.repository in values.yaml" >&2
            exit 1
          fi
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Start the image on each platform
        timeout-minutes: 30
        run: |
          for arch in amd64 arm64; do
            docker buildx build --platform "linux/$arch" --file deploy/docker/Dockerfile --tag "rookeeper:$arch" --load .
            docker run --detach --platform "linux/$arch" --read-only --name "$arch" "rookeeper:$arch"
            docker exec "$arch" cub zk-ready localhost:2181 120 || { docker logs "$arch"; exit 1; }
            docker exec "$arch" rookeeper create /started
            docker rm --force --volumes "$arch"
          done
      # Before anything is published, so that no file of a release lacks its attestation.
      - name: Attest the files
        if: env.PUBLISH == 'true'
        uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: target/dist/SHA256SUMS
      - name: Log in to the registry
        if: env.PUBLISH == 'true'
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
      - name: Build the image
        run: >-
          docker buildx build --platform linux/amd64,linux/arm64 --file deploy/docker/Dockerfile
          --tag "ghcr.io/${GITHUB_REPOSITORY,,}:$VERSION" --provenance=mode=max --sbom=true --push="$PUBLISH" .
      - name: Push the chart
        if: env.PUBLISH == 'true'
        run: helm push target/dist/rookeeper-*.tgz "oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - name: Draft the release
        if: env.PUBLISH == 'true'
        run: >-
          gh release create "v$VERSION" --draft --verify-tag --title "Rookeeper $VERSION"
          --notes "See CHANGELOG.md for the changes, and docs/reference/upgrade-notes.md before you upgrade." target/dist/*
