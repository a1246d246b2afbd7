name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: 1

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        group: ["", packages, users, faults, search] # The empty name runs the parts of CI.
    uses: ./.github/workflows/ci.yml
    with:
      group: ${{ matrix.group }}

  build:
    needs: test
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # Native programs need a glibc at least as new as the one that they were built with. This image fixes it at 2.35.
    container: ubuntu:22.04
    timeout-minutes: 45
    env:
      KVSTORE_REQUIRE_INTEROP: 1 # A part whose tools are missing fails the release.
      KV_RELEASE: "yes" # So do a warning, an advisory and an outdated .NET runtime.
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates clang curl git libicu70 zlib1g-dev
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag names this version
        run: grep -F "<Version>${GITHUB_REF_NAME#v}</Version>" Directory.Build.props
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      # The packages are the same on every platform, so the other runner builds only its archive.
      - if: runner.arch == 'X64'
        uses: actions/setup-node@v7
        with:
          node-version: 22
      - if: runner.arch == 'X64'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Trusted publishing attests where a package was built, and npm refuses a package that does not name that repository.
      - if: runner.arch == 'X64'
        working-directory: clients/typescript
        run: npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" repository.directory=clients/typescript
      - if: runner.arch == 'X64'
        run: bash tests/clients/install-tools.sh && tools/pack
        env:
          KV_RUNTIMES: win-x64 osx-arm64
      - if: runner.arch != 'X64'
        run: tools/archive
      - uses: actions/upload-artifact@v7
        with:
          name: release-packages-${{ runner.arch }}
          path: |
            artifacts/packages/*
            !artifacts/packages/SHA256SUMS
          if-no-files-found: error

  image:
    needs: test
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Build the image, and save it for docker load
        shell: bash
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build --pull --build-arg KV_RELEASE=yes --tag "kvstore:$version" .
          docker run --rm "kvstore:$version" --version
          docker save "kvstore:$version" | gzip >"kvstore-image-$version-$(uname -m).tar.gz"
      - uses: actions/upload-artifact@v7
        with:
          name: release-image-${{ runner.arch }}
          path: kvstore-image-*.tar.gz
          if-no-files-found: error

  draft:
    needs: [build, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          merge-multiple: true
      # Publishing the draft starts publish.yml.
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sums=$(sha256sum -- *)
          echo "$sums" >SHA256SUMS
          notes="See CHANGELOG.md. The Arm64 archives and image are for development only (docs/start/install.md)."
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "$notes" ./*
