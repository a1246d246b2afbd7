#!/usr/bin/env bash
# Installs the integration packages from a local feed into a project outside the checkout, with warnings as errors, and runs
# the tests of tests/integrations there.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/assertions.sh"
. "$root/tests/scripts/support/building.sh"
need_sdk
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT

# offline COMMAND...: runs the command in a network namespace with only a loopback interface, if one can be created.
offline() {
  local PATH=$PATH:/usr/sbin:/sbin
  if command -v ip >/dev/null && "${unshare[@]}" --net true 2>/dev/null; then
    "${unshare[@]}" --net sh -c 'ip link set lo up && exec "$@"' sh "$@"
  else
    "$@"
  fi
}

pack_once "$directory"

# The copy has the repository's package versions, analyzers and style rules, but none of the product's sources.
tar c -C "$root" --exclude=bin --exclude=obj .editorconfig global.json Directory.Build.{props,targets} Directory.Packages.props \
  tests/Directory.Build.props tests/Shared tests/integrations docs/integrations \
  src/Shared/Ports/PortBlock.cs | tar x -C "$directory"
cd "$directory"
quietly dotnet build tests/integrations -c $configuration -p:KvStorePackageVersion="$test_version" -p:NuGetAudit=false -m:1 \
  -p:RestoreAdditionalProjectSources="$feed" -p:RunAnalyzers=true -warnaserror -o out -v q -nologo
quietly offline dotnet test out/KvStore.Integrations.Tests.dll --nologo --logger "console;verbosity=minimal"
# This also fails if no test was found.
passed=$(grep -oP 'Passed: +\K[1-9][0-9]*' "$directory/log")
echo "= $passed tests of the integration packages"
