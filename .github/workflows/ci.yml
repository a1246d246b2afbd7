name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      group:
        description: A long group of tools/test, which then runs instead of the parts of CI.
        type: string

permissions:
  contents: read

env:
  DOTNET_CLI_TELEMETRY_OPTOUT: 1

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The compatibility tests build the previous release from the history.
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The fault tests need root for network namespaces and loop devices.
      - run: sudo --preserve-env=CI,DOTNET_ROOT,DOTNET_CLI_TELEMETRY_OPTOUT env "PATH=$PATH" .ci/run ${GROUP:+--long "$GROUP"}
        env:
          GROUP: ${{ inputs.group }}
      - if: failure()
        run: sudo chmod -R a+rX .
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-fault-runs-${{ inputs.group || 'ci' }}
          path: jepsen/results
          if-no-files-found: ignore

  # Arm64 reorders loads and stores that x64 keeps in order. Only tests with real threads can observe that.
  arm64:
    if: ${{ !inputs.group }}
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 30
    env:
      KV_STRICT: "yes"
      RunAnalyzers: false # The job on x64 runs them.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v6
        with:
          global-json-file: global.json
      - name: Test the readers that take no locks
        run: >-
          dotnet test tests/KvStore.Storage.Tests -c Release
          --filter "FullyQualifiedName~.Interleaving.|FullyQualifiedName~BesideReadersTests"
          -- RunConfiguration.TreatNoTestsAsError=true
