name: Long runs

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: 1

jobs:
  groups:
    strategy:
      fail-fast: false
      matrix:
        group: [packages, users, faults, search]
    uses: ./.github/workflows/ci.yml
    with:
      group: ${{ matrix.group }}

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        kind: [simulation, stack, ageing, tests]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - run: tools/soak ${{ matrix.kind }}

  etcd:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # Root installs the programs that the proofs run.
      - run: sudo --preserve-env=CI,DOTNET_ROOT,DOTNET_CLI_TELEMETRY_OPTOUT env "PATH=$PATH" tools/dev/etcd-compatibility
