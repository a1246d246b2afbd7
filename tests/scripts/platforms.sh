#!/usr/bin/env bash
# Runs platforms/cluster.sh with the packaged programs: the .NET tool in the portable mode, which is the code of macOS,
# and the archive for Windows under Wine.
set -euo pipefail
. "$(dirname "$0")/../../tools/lib.sh"
. "$root/tests/scripts/support/building.sh"
"${unshare[@]}" --net true 2>/dev/null || { echo "skipped platforms: no network namespace can be made here"; exit 0; }
build_product
home=$(mktemp -d)
trap 'rm -rf "$home"' EXIT
cd "$home"
run_cluster() { "${unshare[@]}" --net bash "$root/tests/scripts/platforms/cluster.sh" "$@"; }

pack_once "$home"
dotnet tool install kvctl --version "$test_version" --source "$feed" --tool-path "installed tool"
run_cluster portable "$home/installed tool/kvctl"

command -v wine >/dev/null || { echo "skipped Windows: Wine is not installed"; exit 0; }
# Wine 8 cannot load the assemblies of a single-file program unless they are compressed.
export EnableCompressionInSingleFile=true
mkdir "Program Files"
KV_NATIVE=${KV_NATIVE:-no} KV_RUNTIMES=win-x64 "$root/tools/archive" archives
tar xzf archives/kvstore-*-win-x64.tar.gz -C "Program Files" --strip-components=1
run_cluster wine "$home/Program Files/kvctl.exe"
