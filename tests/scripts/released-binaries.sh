#!/usr/bin/env bash
# Builds the SDK and the kvctl of release b5cf28b, and runs them while the current server splits, moves and merges their ranges.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
release=b5cf28b
git -C "$root" cat-file -e "$release^{commit}" 2>/dev/null || { echo "skipped the binaries of release $release: this clone lacks that commit"; exit 0; }
build_product
claim_cluster
trap '"$kvctl" local down --wipe --directory "$directory/cluster" >/dev/null 2>&1; rm -rf "$directory"' EXIT
quietly() { "$@" >"$directory/log" 2>&1 || { grep -v '^ok ' "$directory/log"; exit 1; }; }

mkdir "$directory/release"
git -C "$root" archive $release | tar x -C "$directory/release"
cp -r "$root/tests/releases/$release/moving" "$directory/moving"
quietly dotnet build "$directory/moving" -c $configuration -v q -nologo -p:KvRelease="$directory/release" \
  -p:RunAnalyzers=false -p:NuGetAudit=false -p:TreatWarningsAsErrors=false

# The program chooses every hand-off.
KVSTORE_BalanceNewCluster=false quietly "$kvctl" local up --directory "$directory/cluster" --base-port "$base_port"
cd "$directory"
KVCTL=$kvctl quietly dotnet "moving/bin/$configuration/net10.0/moving.dll"
echo "= $release: SDK and kvctl under hand-offs: $(tail -n 1 "$directory/log")"
