#!/usr/bin/env bash
# Runs the tests of tests/integrations, which are built with the analyzers and with warnings as errors.
# usage: tests/scripts/integrations.sh             references the projects of the checkout
#        tests/scripts/integrations.sh packages    installs the packages from a local feed, outside the checkout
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

options=(-c "$configuration" -p:NuGetAudit=false -m:1 -p:RunAnalyzers=true -warnaserror -v q -nologo)
if [ "${1:-}" = packages ]; then
  pack_once "$directory"

  # The copy has the repository's package versions, analyzers and style rules, but none of the product's sources.
  tar c -C "$root" --exclude=bin --exclude=obj .editorconfig global.json Directory.Build.{props,targets} Directory.Packages.props \
    tests/Directory.Build.props tests/Shared tests/integrations docs/integrations \
    src/Shared/Ports/PortBlock.cs | tar x -C "$directory"
  cd "$directory"
  quietly dotnet build tests/integrations "${options[@]}" -p:KvStorePackageVersion="$test_version" \
    -p:RestoreAdditionalProjectSources="$feed"
else
  build_solution
  cd "$root"
  quietly locking_checkout dotnet build tests/integrations "${options[@]}" -p:BuildProjectReferences=false
fi

quietly offline dotnet test "tests/integrations/bin/$configuration/net10.0/KvStore.Integrations.Tests.dll" --nologo \
  --logger "console;verbosity=minimal" --blame-hang-timeout 5m --blame-hang-dump-type none --results-directory "$directory"
# This also fails if no test was found.
passed=$(grep -oP 'Passed: +\K[1-9][0-9]*' "$directory/log")
echo "= $passed tests of the integration packages"
